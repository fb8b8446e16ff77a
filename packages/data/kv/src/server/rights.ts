/**
 * Applies the access rules to the requests of one connection. The names of locks and sequences count
 * as keys. Both branches of a transaction are checked, so the result does not depend on stored values.
 */
import { hash } from 'node:crypto'
import { SetteeError, type InternalAccess, type Caller } from '@settee/kit/internal'
import type { Store } from '../core/store.ts'
import { encode, inputOf } from '../protocol/fields.ts'
import { decodeText, type Interval } from '../protocol/keys.ts'
import { callIdField, commandField } from '../protocol/messages.ts'
import type { Command, Condition, Operation, Reply, Request } from '../protocol/messages.ts'

type Action = 'readKeys' | 'writeKeys'
type Denial = SetteeError | undefined

/** The other admin calls are the operator's. */
const clientCalls: ReadonlySet<unknown> = new Set(['describe', 'watchProgress'])
/** The version and the origin. */
const commandHeadBytes = 2

export class KeyRights {
  readonly #access: InternalAccess
  readonly #caller: Caller | undefined
  readonly #hasStoreToken: boolean
  /** Precedes the ids of a service's leases. Watches reveal these ids, so they are no secret. */
  readonly #leasePrefix: string

  constructor(access: InternalAccess, caller: Caller | undefined, hasStoreToken: boolean) {
    this.#access = access
    this.#caller = caller
    this.#hasStoreToken = hasStoreToken
    this.#leasePrefix = hasStoreToken
      ? ''
      : `${hash('sha256', caller!.name, 'base64url').slice(0, 16)}:`
  }

  /** Returns the request to serve, or its refusal. For a write, see {@link admitCommand}. */
  admitRequest(request: Request): Request | SetteeError {
    const denial = this.#checkRequest(request)
    if (denial !== undefined) return denial
    return request.type === 'awaitLock' ? this.#withOwnLease(request) : request
  }

  /** Returns the entry for the log, or its refusal. @throws if it is not a command. */
  admitCommand(entry: Uint8Array, store: Store): Uint8Array | SetteeError {
    const input = inputOf(entry)
    input.offset += commandHeadBytes
    const start = input.offset
    callIdField.read(input)
    const head = entry.subarray(0, commandHeadBytes + input.offset - start)
    const sent = commandField.read(input)
    const command = this.#withOwnLeases(sent)
    const denial = this.#checkCommand(command, store)
    if (denial !== undefined) return denial
    return command === sent ? entry : Buffer.concat([head, encode(commandField, command)])
  }

  /** Checks a watch again before it gets events, because the right may have been withdrawn. */
  filterEvents(request: Request, reply: Reply): Reply {
    if (request.type !== 'watch' || reply.type !== 'events' || reply.events.length === 0)
      return reply
    const denial = this.#checkRange('readKeys', request)
    return denial === undefined ? reply : replyOfDenial(denial)
  }

  #checkRequest(request: Request): Denial {
    switch (request.type) {
      case 'read': {
        const { query } = request
        if (query.type === 'get')
          return findFirst(query.keys, (key) => this.#check('readKeys', key))
        // The console and `settee kv locks` list all locks.
        if (query.type === 'locks' && this.#hasStoreToken) return undefined
        return this.#checkRange('readKeys', query)
      }
      case 'watch':
        return this.#checkRange('readKeys', request)
      case 'awaitLock':
        return this.#check('writeKeys', request.lock)
      case 'admin':
        return this.#hasStoreToken ? undefined : this.#checkAdminCall(request.json)
      case 'write':
      case 'openSession':
        return undefined
    }
  }

  #checkAdminCall(json: string): Denial {
    if (clientCalls.has((JSON.parse(json) as { readonly call?: unknown }).call)) return undefined
    const message = `"${this.#caller!.name}" may not administer the key-value store; use the store's token`
    return new SetteeError('SETTEE_ACCESS_DENIED', false, message)
  }

  #checkCommand(command: Command, store: Store): Denial {
    switch (command.type) {
      case 'put':
        return this.#check('writeKeys', command.key)
      case 'transaction': {
        const { conditions, success, failure } = command
        return findFirst([...conditions, ...success, ...failure], (step) => this.#checkStep(step))
      }
      case 'deleteSome':
        return this.#checkRange('writeKeys', command)
      case 'grant':
      case 'setLockTtl':
        return this.#checkLock(command.lock)
      case 'renew':
        return this.#checkLock(store.leases.get(command.lease)?.lock ?? '')
      case 'reserve':
        return this.#check('writeKeys', command.name)
      // A service can always end its own lease, which would otherwise expire with the same effect.
      case 'revoke':
      case 'closeSession':
        return undefined
    }
  }

  #checkStep(step: Condition | Operation): Denial {
    if (step.type === 'deleteRange') return this.#checkRange('writeKeys', step)
    return this.#check(
      step.type === 'put' || step.type === 'delete' ? 'writeKeys' : 'readKeys',
      step.key,
    )
  }

  #checkLock(name: string): Denial {
    return name === '' ? undefined : this.#check('writeKeys', name)
  }

  /** Decoding replaces bytes that are no UTF-8, and keeps every valid prefix before them. */
  #check(action: Action, key: string): Denial {
    return this.#access.permission(action, decodeText(key)).check(this.#caller)
  }

  #checkRange(action: Action, { start, end }: Interval): Denial {
    if (start >= end) return undefined
    return this.#access.rangePermission?.(action, start, end).check(this.#caller)
  }

  #withOwnLeases(command: Command): Command {
    if (command.type !== 'transaction') return this.#withOwnLease(command)
    const { success, failure } = command
    const hasLease = (step: Operation): boolean => step.type === 'put' && step.lease !== ''
    if (!success.some(hasLease) && !failure.some(hasLease)) return command
    const convert = (step: Operation): Operation => this.#withOwnLease(step)
    return { ...command, success: success.map(convert), failure: failure.map(convert) }
  }

  #withOwnLease<Message extends object>(message: Message): Message {
    if (this.#hasStoreToken || !('lease' in message) || message.lease === '') return message
    return { ...message, lease: this.#leasePrefix + (message.lease as string) }
  }
}

/** The client does not repeat the call. If an earlier attempt may have had an effect, it says so. */
export function replyOfDenial({ code, message, retryable }: SetteeError): Reply {
  if (retryable) return { type: 'retry', leader: '', mayTakeEffect: false, message }
  return { type: 'failed', code, message }
}

function findFirst<Item>(items: readonly Item[], check: (item: Item) => Denial): Denial {
  for (const item of items) {
    const denial = check(item)
    if (denial !== undefined) return denial
  }
  return undefined
}
