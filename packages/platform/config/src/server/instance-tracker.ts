/**
 * Tracks the connected instances. After every change and once a second, the tracker compares the
 * state that each instance has acknowledged with the state that it should have. At most one state
 * per instance is in flight.
 */
import { isDeepStrictEqual } from 'node:util'
import type { AppContext, Instance, Traffic } from '@settee/boot/internal'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import * as v from 'valibot'
import { settingsGroup, type InstanceRow } from '../api.ts'
import { isInRollout } from '../core/rollout.ts'
import { noTraffic } from '../core/traffic.ts'
import { idOf, versionOf } from '../core/store.ts'
import type { Declaration, Document, DocumentKey } from '../core/store.ts'
import type { ConfigMetrics } from '../metrics.ts'
import { Declaration as DeclarationSchema } from '../protocol/messages.ts'
import type { Link, Request, State } from '../protocol/messages.ts'
import type { DurableStore } from './durable-store.ts'
import type { ConnectedInstance } from './instance-status.ts'
import { contentOf, parseValues, decryptTexts } from './values.ts'
import type { Vault } from './vault.ts'
import { configCatalog } from '../message-catalog.ts'

/** One build of an application. Instances that send the same declaration share this object. */
interface Program {
  readonly key: DocumentKey
  /** The declaration as the instances sent it, in JSON. */
  readonly text: string
  readonly declared: Declaration
  /** The publish time of the newest version that any of these instances had when it connected. */
  newestAt: number
  /** Resolves when the declaration is durable. */
  declarationWrite?: Promise<unknown> | undefined
}

export interface Session extends ConnectedInstance {
  readonly program: Program
  readonly link: Link
  readonly usesUndeclared: boolean
  /** Whether access rules let the instance receive these versions; see `checkRead`. */
  readonly mayRead: (document: Document, contents?: (string | null)[]) => boolean
  /** The last version that the instance has applied or cached, and its publish time. */
  applied: Pick<State, 'version' | 'at'>
  /**
   * The tag ({@link tagOf}) of the last state that the instance responded to. `since` is the time
   * of that response, and `refusal` is the reason if the instance refused the state.
   */
  tag: string
  since: number
  refusal: string
  /** If `refusal` is that a secret cannot be decrypted, the key of that secret. */
  unreadableSecret?: string | undefined
  pendingSend: Promise<void> | undefined
  traffic: Traffic
  /** The instance's traffic counters when it last responded to an `apply` message. */
  trafficAtResponse: Traffic
  /**
   * The instance's traffic counters as they were at the start of the previous minute and of the
   * current minute.
   */
  trafficByMinute: readonly [Traffic, Traffic]
}

/** The identity and rights of a connection. The control plane's own session needs none. */
type Reader = Pick<Instance, 'caller'> & Pick<Session, 'mayRead'>

export function keyOf(target: { namespace: string; application: string }): DocumentKey {
  return { namespace: target.namespace, group: settingsGroup, dataId: target.application }
}

/** Identifies the state that an instance should have. The tag changes whenever that state does. */
function tagOf({ version, rollout }: Document, instance: Instance): string {
  return isInRollout(rollout, instance) ? `${rollout.version}/${rollout.step}` : `${version}`
}

/**
 * Whether the publish time `at` is later than that of every stored version. All publish times come
 * from the control plane, so this means that the control plane has lost a version that it once
 * published.
 */
function isLostVersion({ versions }: Document, at: number): boolean {
  return at > (versions.at(-1)?.at ?? 0)
}

export function stateOf(document: Document, session: Session): InstanceRow['state'] {
  if (isLostVersion(document, session.applied.at)) return 'ahead'
  if (session.pendingSend || session.tag !== tagOf(document, session.instance)) return 'pending'
  return session.refusal === '' ? 'applied' : 'refused'
}

export function describeRefusal({ instance }: Session, refusal: string): string {
  return configCatalog.format('config.instanceError', {
    id: instance.id,
    ip: instance.ip,
    error: refusal,
  })
}

/**
 * A refused state is sent again once a minute, because the cause of the refusal may have been
 * temporary.
 */
const ticksPerMinute = 60

export class InstanceTracker {
  /** Increases with every change that the admin API can show. */
  version = 0
  /** The sessions by document id, then by instance id. */
  readonly #applications = new Map<string, Map<string, Session>>()
  readonly #stateCache = new WeakMap<Document, Map<string, State>>()
  readonly #ctx: AppContext
  readonly #store: DurableStore
  readonly #vault: Vault
  readonly #metrics: ConfigMetrics
  #tickCount = 0

  constructor(ctx: AppContext, store: DurableStore, vault: Vault, metrics: ConfigMetrics) {
    this.#ctx = ctx
    this.#store = store
    this.#vault = vault
    this.#metrics = metrics
    store.listeners.add(({ key }) => {
      this.version++
      const document = store.get(key)
      for (const session of this.sessionsOf(key)) {
        // This instance connected while its application was being forgotten, so it declares again.
        if (document.isForgotten) session.program.declarationWrite = undefined
        this.#reconcile(document, session)
      }
    })
  }

  get allSessions(): Session[] {
    return [...this.#applications.values()].flatMap((sessions) => [...sessions.values()])
  }

  sessionsOf(key: DocumentKey): Session[] {
    return [...(this.#applications.get(idOf(key))?.values() ?? [])]
  }

  count(state: InstanceRow['state']): number {
    let count = 0
    for (const [id, sessions] of this.#applications) {
      const document = this.#store.documents.get(id)
      for (const one of sessions.values()) if (document && stateOf(document, one) === state) count++
    }
    return count
  }

  register(
    { identity, declared: text, has, traffic, usesUndeclared = false }: Request<'hello'>,
    ip: string,
    link: Link,
    { caller, mayRead }: Reader = { mayRead: () => true },
  ): Session {
    const key = keyOf({ namespace: identity.namespace, application: identity.name })
    const sessions = this.#applications.get(idOf(key)) ?? new Map<string, Session>()
    const program = findOrCreateProgram(sessions.values(), key, text)
    program.newestAt = Math.max(program.newestAt, has.at)
    const session: Session = {
      instance: { ip, ...identity, ...(caller && { caller }) },
      connectedAt: this.#ctx.clock.now(),
      program,
      link,
      usesUndeclared,
      mayRead,
      applied: has,
      tag: '',
      since: this.#ctx.clock.now(),
      refusal: '',
      pendingSend: undefined,
      traffic,
      trafficAtResponse: traffic,
      trafficByMinute: [noTraffic, noTraffic],
    }
    sessions.get(identity.id)?.link.close('the instance has opened a new connection')
    this.#applications.set(idOf(key), sessions.set(identity.id, session))
    this.version++
    return session
  }

  /**
   * Sends a new session its settings.
   * @returns the reason why the settings are not applied; empty if they are applied.
   */
  async sendInitialState(session: Session): Promise<string> {
    const { key } = session.program
    this.#reconcile(this.#store.get(key), session)
    await Promise.all([this.#storeDeclaration(session), session.pendingSend])
    const document = this.#store.get(key)
    const isLost =
      isLostVersion(document, session.program.newestAt) &&
      this.sessionsOf(key).some(({ applied }) => isLostVersion(document, applied.at))
    return isLost
      ? 'the control plane has lost the published settings; see settee incidents'
      : session.refusal
  }

  unregister(session: Session): void {
    const id = idOf(session.program.key)
    const sessions = this.#applications.get(id)
    if (sessions?.get(session.instance.id) !== session) return
    sessions.delete(session.instance.id)
    if (sessions.size === 0) this.#applications.delete(id)
    this.version++
  }

  tick(): void {
    const isNewMinute = ++this.#tickCount % ticksPerMinute === 0
    for (const sessions of this.#applications.values()) {
      let document: Document | undefined
      for (const session of sessions.values()) {
        if (isNewMinute) {
          session.trafficByMinute = [session.trafficByMinute[1], session.traffic]
          if (session.refusal !== '') session.tag = ''
          void this.#storeDeclaration(session)
        }
        this.#reconcile((document ??= this.#store.get(session.program.key)), session)
      }
    }
  }

  /** Resolves when all instances have responded to the states in flight, or after `timeoutMs`. */
  async waitForResponses(key: DocumentKey, timeoutMs: number): Promise<void> {
    const timeout = Promise.withResolvers<void>()
    const timer = this.#ctx.clock.after(timeoutMs, timeout.resolve)
    await Promise.race([
      timeout.promise,
      Promise.all(this.sessionsOf(key).flatMap((one) => one.pendingSend ?? [])),
    ])
    timer.cancel()
  }

  /**
   * Stores a declaration. A key stays declared while it has a value or a running program declares
   * it.
   */
  #storeDeclaration({ program, mayRead }: Session): Promise<unknown> {
    if (program.declarationWrite !== undefined) return program.declarationWrite
    const { key } = program
    const document = this.#store.get(key)
    const values = parseValues(contentOf(document))
    const programs = [...new Set(this.sessionsOf(key).map((one) => one.program)), program]
    const declared = Object.fromEntries([
      ...Object.entries(document.declared).filter(([name]) => name in values),
      ...programs.flatMap((one) => Object.entries(one.declared)),
    ])
    // Otherwise a process could declare a secret as plain text, and receive its next value.
    for (const [name, old] of Object.entries(document.declared)) {
      const losesSecrecy = old.type === 'secret' && declared[name]?.type !== 'secret'
      if (losesSecrecy && !mayRead(document, [JSON.stringify({ [name]: '' })])) declared[name] = old
    }
    const isUnchanged =
      this.#store.documents.has(idOf(key)) &&
      !document.isForgotten &&
      isDeepStrictEqual(declared, document.declared)
    const declarationCommit = isUnchanged
      ? Promise.resolve()
      : this.#store.commit({ kind: 'declare', key, declared })
    return (program.declarationWrite = declarationCommit.catch((error: unknown) => {
      // The error is only logged, so that the instance still gets its settings.
      program.declarationWrite = undefined
      this.#ctx.log.warn(
        `the setting declarations of "${key.dataId}" could not be stored yet: ${messageOf(error)}`,
      )
    }))
  }

  #reconcile(document: Document, session: Session): void {
    if (session.pendingSend !== undefined || stateOf(document, session) !== 'pending') return
    if (!session.mayRead(document)) return session.link.close('its rights have changed')
    const tag = tagOf(document, session.instance)
    let state: State
    try {
      state = this.#cachedStateFor(document, session.instance, tag)
    } catch (error) {
      const { secret } = isSetteeError(error) ? error.details : {}
      return this.#recordResponse(session, tag, messageOf(error), secret as string | undefined)
    }
    session.pendingSend = this.#send(session, tag, state)
  }

  async #send(session: Session, tag: string, state: State): Promise<void> {
    const { clock, log } = this.#ctx
    const startMs = clock.monotonic()
    try {
      const { refusal, traffic } = await session.link.request('apply', state)
      session.traffic = session.trafficAtResponse = traffic
      // The traffic of a rolled-back version must not become the baseline for the next rollout.
      if (state.version < session.applied.version) session.trafficByMinute = [traffic, traffic]
      if (refusal === '') session.applied = state
      this.#recordResponse(session, tag, refusal)
      this.#metrics.pushSeconds.record((clock.monotonic() - startMs) / 1000)
    } catch (error) {
      // It is unknown whether the instance applied the state, so the next tick sends the current
      // state again.
      session.tag = ''
      return log.debug(error)
    } finally {
      session.pendingSend = undefined
    }
    this.#reconcile(this.#store.get(session.program.key), session)
    await (session as Session).pendingSend
  }

  #recordResponse(session: Session, tag: string, refusal: string, secret?: string): void {
    if (refusal === '' || refusal !== session.refusal) session.since = this.#ctx.clock.now()
    if (refusal !== '') this.#metrics.refusals.add()
    session.tag = tag
    session.refusal = refusal
    session.unreadableSecret = secret
    this.version++
  }

  #cachedStateFor(document: Document, instance: Instance, tag: string): State {
    const states = this.#stateCache.get(document) ?? new Map<string, State>()
    if (!states.has(tag))
      this.#stateCache.set(document, states.set(tag, this.#buildState(document, instance)))
    return states.get(tag)!
  }

  #buildState(document: Document, instance: Instance): State {
    const stateAt = (version: number): State => ({
      version,
      at: versionOf(document, version)?.at ?? 0,
      texts: decryptTexts(this.#vault, document, contentOf(document, version)),
    })
    const { rollout } = document
    if (!isInRollout(rollout, instance)) return stateAt(document.version)
    const rolloutState = stateAt(rollout.version)
    const percent = rollout.plan.steps[rollout.step]!
    // At 100 % of users, the new version is sent as the normal state, so that it also applies to
    // reads without a user and to change listeners.
    if (rollout.plan.shareOf === 'instances' || percent === 100) return rolloutState
    const trial = {
      texts: rolloutState.texts,
      percent,
      salt: `${document.key.dataId}/${rollout.version}`,
    }
    return { ...rolloutState, texts: stateAt(document.version).texts, trial }
  }
}

function findOrCreateProgram(sessions: Iterable<Session>, key: DocumentKey, text: string): Program {
  for (const { program } of sessions) if (program.text === text) return program
  const declared = v.parse(DeclarationSchema, JSON.parse(text)) as Declaration
  return { key, text, declared, newestAt: 0 }
}
