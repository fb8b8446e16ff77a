/**
 * The home side of TCC actions: the gateway is the resource manager of their branches. A branch
 * stores all that phase two needs, so imports do not matter for it.
 *
 * Each name that a site has had is one resource, which a gateway serves only while it has a link to
 * that site. The coordinator therefore picks a gateway that can reach the site, and retries as soon as
 * there is one.
 */
import { randomBytes } from 'node:crypto'
import {
  currentContext,
  isSetteeError,
  messageOf,
  printableLine,
  refuseNewerVersion,
  runWithContext,
} from '@settee/kit/internal'
import { createTx, type Tx } from '@settee/tx/internal/client'
import {
  BranchStatus,
  BranchType,
  defineBranch,
  instantOf,
  type BranchKey,
  type JoinOptions,
} from '@settee/tx/internal/resource'
import type { OutgoingTry, RegisteredTry } from '../calls/tcc-hooks.ts'
import { gatewayError } from '../errors.ts'
import { credentialsOf } from '../sites/credentials.ts'
import type { SiteDirectory } from '../sites/directory.ts'
import type { GatewayContext } from '../types.ts'
import { hashCallId, listAttemptsUntil, type Attempt } from './attempts.ts'
import { FailingActions } from './failing-actions.ts'
import { deriveKey } from './keys.ts'
import { encodePhaseTwo, phaseTwoHandler, renamedHandler, toAuditEntry } from './phase-two.ts'
import type { PhaseTwoCall } from './phase-two.ts'
import { repeatVersion, resourcePrefix, type StoredAction } from './stored-action.ts'

interface SiteResource {
  readonly tx: Tx
  readonly join: (action: StoredAction, options: JoinOptions) => Promise<BranchKey>
}

/** The same for all gateways of a site, so that each can end the branches of the others. @format */
const applicationId = 'settee-gateway'
/** Below the 15 s that the coordinator waits, and above the far gateway's wait for the provider. */
const requestTimeoutMs = 12_000

export class HomeActions {
  readonly failing: FailingActions
  readonly #gateway: GatewayContext
  readonly #directory: SiteDirectory
  /** By the current or former name of a site. */
  readonly #resources = new Map<string, SiteResource>()
  readonly #stopFollowing: readonly (() => void)[]

  constructor(gateway: GatewayContext, directory: SiteDirectory) {
    this.#gateway = gateway
    this.#directory = directory
    this.failing = new FailingActions('out', gateway.ctx.clock)
    const follow = (): void => runWithContext({}, () => this.#followLinks())
    this.#stopFollowing = [gateway.links.onChange(follow), directory.onChange(follow)]
  }

  /** Registers the branch of a try, which must not leave before this has resolved. */
  async register(call: OutgoingTry): Promise<RegisteredTry> {
    const { site, service, method, xid, span } = call
    if (xid === '') {
      const message = `"${service}.${method}" is the try of a TCC action; call it in a global transaction`
      throw gatewayError('SETTEE_GATEWAY_ACTION_REFUSED', message)
    }
    const action = await this.#createAction(call)
    const resource = this.#resources.get(site)
    if (resource === undefined) {
      const message = `there is no link to the site "${site}"; the call was not executed`
      throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message)
    }
    // A call from within another try gets a branch too, because that try's cancel cannot undo it.
    const context = { xid, ...(span && { span }) }
    const options = { reportsPhaseOne: true, lane: site, summary: `${service}.${method}` }
    const { branchId } = await runWithContext(context, () => resource.join(action, options))
    const at = instantOf(Number(branchId))
    const isNoted = this.#directory.noteOwnTry(site, at)
    const own = { branchId, action }
    const attempts = action.callId ? await listAttemptsUntil(this.#gateway.ctx, xid, own) : [own]
    const first = attempts[0]!
    if (attempts.length > 1) await this.#checkPlaces(first.action, action)
    return {
      key: deriveKey(xid, first.branchId, first.action.salt),
      ...(isNoted && { at }),
      isRepeat: attempts.length > 1,
      reportSuccess: () => runWithContext(context, () => report(resource.tx, xid, attempts)),
    }
  }

  async close(): Promise<void> {
    for (const stop of this.#stopFollowing) stop()
    await Promise.all(Array.from(this.#resources.values(), ({ tx }) => tx.close()))
  }

  async #createAction(call: OutgoingTry): Promise<StoredAction> {
    const { site, service, method, caller, id } = call
    const { config } = this.#gateway
    await this.#directory.prepareTry(site)
    const entry = config.sites.find(({ name }) => name === site)
    if (entry === undefined || config !== this.#gateway.config) {
      const message = 'the configuration has changed; the call was not executed'
      throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message)
    }
    const { isStored } = this.#directory
    if (call.hasLostKey === true && !isStored) {
      const message = `a retry would pay again, because the control plane cannot recognise it; use a control plane with the module "gateway", or list idempotency-key in sites.${site}.baggage`
      throw gatewayError('SETTEE_GATEWAY_BAD_CALL', message)
    }
    const credential = credentialsOf(entry)[0]!
    const salt = randomBytes(16).toString('base64url')
    const names = { site, service, method, caller, from: config.site, credential }
    return { version: 1, ...names, salt, ...(id && isStored && { callId: hashCallId(call, id) }) }
  }

  /** The provider would get another key than in the first attempt, and reserve again. */
  async #checkPlaces(first: StoredAction, own: StoredAction): Promise<void> {
    const site = await this.#directory.findName(first.site, first.credential)
    if (first.from === own.from && site === own.site) return
    const message = `the try was first sent from "${first.from}" to "${first.site}", and cannot be repeated from "${own.from}" to "${own.site}"; roll the transaction back`
    throw gatewayError('SETTEE_GATEWAY_ACTION_REFUSED', message)
  }

  #followLinks(): void {
    const { config, links } = this.#gateway
    const linked = config.sites.filter(({ name }) => links.of(name).length > 0)
    // An entry that has just changed keeps its resource, so that running tries can still report.
    const namesOf = (name: string): readonly string[] =>
      this.#directory.find(name)?.names ?? (this.#resources.has(name) ? [name] : [])
    const names = new Set(linked.flatMap(({ name }) => namesOf(name)))
    for (const [name, { tx }] of this.#resources) {
      if (names.has(name)) continue
      this.#resources.delete(name)
      void tx.close()
    }
    for (const name of names) {
      if (!this.#resources.has(name)) this.#resources.set(name, this.#serve(name))
    }
  }

  #serve(name: string): SiteResource {
    const { clock, random, tracer, meter, log, controlPlane, access } = this.#gateway.ctx
    const ports = { clock, random, tracer, meter, access, log: log.component('tx') }
    const tx = createTx({ applicationId, address: controlPlane.addressOf('tx'), ...ports })
    const join = defineBranch<StoredAction>(tx, {
      name: resourcePrefix + name,
      confirm: (action, branch) => this.#end('confirm', action, branch),
      cancel: (action, branch) => this.#end('cancel', action, branch),
    })
    return { tx, join }
  }

  async #end(phase: 'confirm' | 'cancel', action: StoredAction, branch: BranchKey): Promise<void> {
    refuseNewerVersion('the branch of a gateway', action.version, repeatVersion)
    if (action.version === repeatVersion) return
    const { ctx, audit } = this.#gateway
    const { service, method, caller } = action
    const name = await this.#directory.findName(action.site, action.credential)
    const site = name ?? action.site
    const key = deriveKey(branch.xid, branch.branchId, action.salt)
    const request = { phase, service, method, key, caller, span: currentContext().span }
    const isLinked = name !== undefined && this.#gateway.links.of(name).length > 0
    const startMs = ctx.clock.monotonic()
    let code = ''
    try {
      if (name === undefined) {
        const message = 'the site that had this name is not in the file, or not yet identified'
        throw gatewayError('SETTEE_GATEWAY_ACTION_MISPLACED', message)
      }
      await this.#send(name, request, action.from)
    } catch (cause) {
      code = isSetteeError(cause) ? cause.code : 'SETTEE_GATEWAY_REMOTE_FAILED'
      // Always a new error, because the other site could choose a code that ends the retries.
      const subject = `the ${phase} of "${service}.${method}" at "${site}" with the key ${key}`
      const message = `${subject} failed: ${code}: ${printableLine(messageOf(cause)).slice(0, 500)}`
      throw gatewayError('SETTEE_GATEWAY_ACTION_FAILED', message, { cause })
    } finally {
      this.failing.record(site, request, code)
      const durationMs = ctx.clock.monotonic() - startMs
      const outcome = code === '' ? 'ok' : isLinked ? 'failed' : 'refused'
      audit.record(toAuditEntry(request, { direction: 'out', site, outcome, code, durationMs }))
    }
  }

  /** @param storedName this site's name at the try; absent in a branch of release 0.2.0. */
  async #send(site: string, request: PhaseTwoCall, storedName: string | undefined): Promise<void> {
    const { ctx, links, config } = this.#gateway
    // The choice is random, so that one broken gateway of that site cannot block a branch.
    const candidates = links.of(site)
    const link = candidates[ctx.random.below(candidates.length)]
    if (link === undefined) throw gatewayError('SETTEE_GATEWAY_LINK_DOWN', 'there is no link')
    const from = storedName ?? this.#directory.find(site)!.firstOwnName
    const body = encodePhaseTwo({ ...request, from, isGuess: storedName === undefined })
    const handler = from === config.site ? phaseTwoHandler : renamedHandler
    await link.request(handler, body, requestTimeoutMs)
  }
}

/**
 * One success counts for all attempts, because they have the same key. The latest is reported last:
 * until then it keeps the transaction from committing.
 */
async function report(tx: Tx, xid: string, attempts: readonly Attempt[]): Promise<void> {
  for (const [index, { branchId, action }] of attempts.entries()) {
    await tx.resources.port.reportBranch(xid, {
      branchId,
      branchType: BranchType.TCC,
      resourceId: resourcePrefix + action.site,
      status: BranchStatus.PhaseOne_Done,
      actionContext: index === 0 ? action : { ...action, version: repeatVersion },
    })
  }
}
