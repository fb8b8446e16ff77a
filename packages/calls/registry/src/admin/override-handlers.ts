/** The handlers that set weights, block IP addresses and pause pushes. */
import { isIP } from 'node:net'
import { bootError, type ApiCall, type ApiHandlers } from '@settee/boot/internal'
import type { Clock } from '@settee/kit/internal'
import type { registryApi } from '../api.ts'
import { OverrideTable } from '../core/overrides.ts'
import type { Publisher } from '../core/registry.ts'
import { registryError } from '../errors.ts'
import { canonicalIpOf } from '../protocol/endpoint.ts'
import type { OperatorState, OverrideDocument } from '../server/operator-state.ts'
import type { RegistryServer } from '../server/server.ts'
import { append, describeProvider, guardServices, isProvider, markRegistered } from './providers.ts'
import {
  forceToRemove,
  listUnserved,
  providerNameOf,
  publishersOf,
  requireProvider,
  undoFor,
} from './providers.ts'

type Handlers<Names extends keyof typeof registryApi.methods> = Pick<
  ApiHandlers<typeof registryApi.methods>,
  Names
>

interface Context {
  readonly data: RegistryServer['data']
  /** Stores the fields that `change` returns. */
  readonly update: (
    call: ApiCall,
    change: (document: OverrideDocument) => Partial<OverrideDocument>,
  ) => Promise<void>
  readonly authorOf: (call: ApiCall) => { since: number; by: string }
}

const listAdvice = 'see settee registry overrides'

export function createOverrideHandlers(
  { data }: RegistryServer,
  state: OperatorState,
  clock: Clock,
): Handlers<'overrides' | 'setWeight' | 'resetWeight' | 'block' | 'unblock' | 'pause' | 'resume'> {
  const update: Context['update'] = (call, change) =>
    state.update(state.overrides, call, (document) => ({ ...document, ...change(document) }))
  const authorOf: Context['authorOf'] = ({ by }) => ({ since: clock.now(), by })
  return {
    ...createWeightHandlers({ data, update, authorOf }),
    ...createBlockHandlers({ data, update, authorOf }),
    overrides({ ip }) {
      const { weights, blocks, pause } = state.overrides.value
      const overrides = { weights: markRegistered(data, weights), blocks, pause }
      if (ip === undefined) return overrides
      const isBlocked = blocks.some((one) => one.ip === canonicalIpOf(ip))
      return {
        ...overrides,
        lastProviderOf: isBlocked ? [] : listUnserved(data, isAt(ip)).toSorted(),
      }
    },
    async pause(_request, call) {
      await update(call, ({ pause }) => {
        if (pause !== null) throw refused(`"${pause.by}" has already paused the pushes`)
        return { pause: authorOf(call) }
      })
      call.describe({ message: 'paused the pushes', undo: { method: 'resume', request: {} } })
      return {}
    },
    async resume(_request, call) {
      await update(call, ({ pause }) => {
        if (pause === null) throw refused('the pushes are not paused')
        return { pause: null }
      })
      call.describe({ message: 'resumed the pushes', undo: { method: 'pause', request: {} } })
      return {}
    },
  }
}

function createWeightHandlers(context: Context): Handlers<'setWeight' | 'resetWeight'> {
  const { data, update, authorOf } = context
  return {
    async setWeight({ weight, force, ...request }, call) {
      const name = providerNameOf(request)
      const subject = describeProvider(name)
      let unserved: readonly string[] = []
      let before: number | undefined
      await update(call, ({ weights }) => {
        const isAffected = requireProvider(data, name)
        if (weight === 0)
          unserved = guardServices(data, isAffected, { subject, verb: 'set', force })
        const stored = weights.find(isProvider(name))
        before = stored?.weight
        const entry = { ...stored, ...name, weight, ...authorOf(call) }
        const others = weights.filter((one) => one !== stored)
        return {
          weights: append(others, entry, `weights are set, which is the limit; ${listAdvice}`),
        }
      })
      call.describe({
        message: `set the weight of ${subject} to ${weight}`,
        before: String(before ?? ''),
        after: String(weight),
        ...(before === undefined
          ? { undo: { method: 'resetWeight', request: { ...name } } }
          : before !== weight && undoFor(data, 'setWeight', { ...name, weight: before })),
      })
      return { ...name, weight, unserved }
    },
    async resetWeight(request, call) {
      const name = providerNameOf(request)
      const subject = describeProvider(name)
      let weight = 0
      await update(call, ({ weights }) => {
        const stored = weights.find(isProvider(name))
        if (stored === undefined) throw notFound(`no weight is set for ${subject}`)
        weight = stored.weight
        return { weights: weights.filter((one) => one !== stored) }
      })
      call.describe({
        message: `reset the weight of ${subject}`,
        before: String(weight),
        ...undoFor(data, 'setWeight', { ...name, weight }),
      })
      return name
    },
  }
}

function createBlockHandlers({ data, update, authorOf }: Context): Handlers<'block' | 'unblock'> {
  return {
    async block({ ip: text, force }, call) {
      if (isIP(text) === 0) {
        const message = `"${text}" is not an IP address; give one without a port, such as 10.0.0.7`
        throw bootError('SETTEE_HTTP_BAD_REQUEST', message)
      }
      const ip = canonicalIpOf(text)
      const isAffected = isAt(ip)
      let unserved: readonly string[] = []
      await update(call, ({ blocks }) => {
        if (blocks.some((one) => one.ip === ip)) throw refused(`${ip} is already blocked`)
        unserved = guardServices(data, isAffected, { subject: ip, verb: 'block', force })
        const advice = `addresses are blocked, which is the limit; ${listAdvice}`
        return { blocks: append(blocks, { ip, ...authorOf(call) }, advice) }
      })
      call.describe({ message: `blocked ${ip}`, undo: { method: 'unblock', request: { ip } } })
      return { ip, endpointCount: publishersOf(data).filter(isAffected).toArray().length, unserved }
    },
    async unblock({ ip: text }, call) {
      const ip = canonicalIpOf(text)
      await update(call, ({ blocks }) => {
        if (blocks.every((one) => one.ip !== ip)) throw notFound(`"${text}" is not blocked`)
        return { blocks: blocks.filter((one) => one.ip !== ip) }
      })
      const undo = { method: 'block', request: { ip, ...forceToRemove(data, isAt(ip)) } }
      call.describe({ message: `unblocked ${ip}`, undo })
      return { ip }
    },
  }
}

function isAt(ip: string): (publisher: Publisher) => boolean {
  const table = new OverrideTable({ blockedIps: [ip] })
  return ({ register }) => table.isOmitted(register)
}

function refused(message: string): Error {
  return registryError('SETTEE_REGISTRY_CHANGE_REFUSED', message)
}

function notFound(message: string): Error {
  return bootError('SETTEE_HTTP_NOT_FOUND', `${message}; ${listAdvice}`)
}
