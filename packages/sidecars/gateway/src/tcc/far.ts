/**
 * The exporting side of TCC actions: passes a site's confirm or cancel to a local provider, as
 * `method(String key)`. It is not subject to the site's quota, so new calls cannot delay it.
 */
import {
  defineContract,
  isSetteeError,
  messageOf,
  runWithContext,
  type Method,
} from '@settee/kit/internal'
import { parseEndpoint } from '@settee/registry/internal'
import { createRpcClient, type ClientOf, type RpcClient } from '@settee/rpc/internal'
import { clientOptionsOf } from '@settee/rpc/internal/application'
import { forwardCaller } from '@settee/rpc/internal/frames'
import { java, javaMethod } from '@settee/rpc/internal/java'
import { importMarker } from '../calls/imports.ts'
import type { TccExport } from '../config/model.ts'
import { serviceKeyOf } from '../config/names.ts'
import { gatewayError } from '../errors.ts'
import type { SiteDirectory } from '../sites/directory.ts'
import { actionKeyHeader } from '../types.ts'
import { actionFlagsHeader } from './action-headers.ts'
import type { AuditEntry, GatewayContext } from '../types.ts'
import type { ActionFlag } from './action-headers.ts'
import { FailingActions, misplaced } from './failing-actions.ts'
import { scopeKey } from './keys.ts'
import { findOwner } from './other-owner.ts'
import { decodePhaseTwo, toAuditEntry, type PhaseTwoRequest } from './phase-two.ts'

type EndMethod = ClientOf<{ end: Method<string, unknown> }>['end']
type ExportedAction = TccExport & { readonly service: string }

interface KeyUse {
  readonly site: string
  /** The name in the provider's key. */
  readonly owner: string
  readonly flags: readonly ActionFlag[]
}

const providerTimeoutMs = 10_000
const maxRunningPerSite = 256

export class FarActions {
  readonly failing: FailingActions
  readonly #gateway: GatewayContext
  readonly #directory: SiteDirectory
  readonly #rpc: RpcClient
  /** By service and method. Only the gateway's own file adds entries. */
  readonly #methods = new Map<string, EndMethod>()
  readonly #runningBySite = new Map<string, Set<Promise<unknown>>>()

  constructor(gateway: GatewayContext, directory: SiteDirectory) {
    this.#gateway = gateway
    this.#directory = directory
    this.#rpc = createProviderClient(gateway)
    this.failing = new FailingActions('in', gateway.ctx.clock)
  }

  /** Resolves when the provider has confirmed or cancelled. The home coordinator does the retries. */
  async end(body: Buffer, site: string): Promise<Uint8Array> {
    const { ctx, audit } = this.#gateway
    const request = decodePhaseTwo(body)
    const startMs = ctx.clock.monotonic()
    const running = this.#runningBySite.get(site) ?? new Set()
    this.#runningBySite.set(site, running)
    let outcome: AuditEntry['outcome'] = 'refused'
    let code = ''
    try {
      const action = this.#findAction(site, request)
      if (running.size >= maxRunningPerSite) {
        const message = `${maxRunningPerSite} confirms and cancels of "${site}" are already running`
        throw gatewayError('SETTEE_GATEWAY_OVERLOADED', message)
      }
      outcome = 'failed'
      const call = this.#endAction(site, request, action)
      running.add(call)
      await call.finally(() => running.delete(call))
      outcome = 'ok'
      return new Uint8Array()
    } catch (error) {
      code = isSetteeError(error) ? error.code : 'SETTEE_GATEWAY_ACTION_FAILED'
      if (outcome === 'refused' || code === misplaced) throw error
      // The provider's message may name local addresses and data, so it stays in this site's log.
      ctx.log.warn(`the ${request.phase} of ${request.key} for "${site}": ${messageOf(error)}`)
      throw gatewayError('SETTEE_GATEWAY_ACTION_FAILED', `its provider has failed with ${code}`)
    } finally {
      this.failing.record(site, request, code)
      const durationMs = ctx.clock.monotonic() - startMs
      audit.record(toAuditEntry(request, { direction: 'in', site, outcome, code, durationMs }))
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#runningBySite.values()].flatMap((running) => [...running]))
    this.#rpc.close()
  }

  /** The callers in `to` limit only new tries, so pending actions can still end. */
  #findAction(site: string, { service, method }: PhaseTwoRequest): ExportedAction {
    const { services } = this.#gateway.config.exports
    const found = services.find(({ name }) => serviceKeyOf(name) === serviceKeyOf(service))
    const action = found?.tcc.find((one) => one.try === method)
    const isForSite = found?.to.some((one) => one.split('@').at(-1) === site) === true
    if (action !== undefined && isForSite) return { ...action, service: found.name }
    const message = `"${service}.${method}" is not exported to "${site}" as a TCC action`
    throw gatewayError('SETTEE_GATEWAY_ACTION_NOT_EXPORTED', message)
  }

  /** The provider's key has the name that the site had at the try. */
  async #endAction(site: string, request: PhaseTwoRequest, action: ExportedAction): Promise<void> {
    const { from, isGuess, phase } = request
    const call = (owner: string, flags: readonly ActionFlag[] = []): Promise<void> =>
      this.#callProvider({ site, owner, flags }, request, action)
    if (from === site && !isGuess) return call(site)
    const { names } = await this.#directory.require(site)
    this.#checkName(site, from)
    if (!isGuess) return call(from)
    try {
      await call(from, ['search'])
    } catch (error) {
      const owner = findOwner(error)
      if (owner === undefined) throw error
      this.#checkName(site, owner)
      return call(owner)
    }
    // Only `gatewayTcc` can search. Any other provider takes all but one of these for empty rollbacks.
    if (phase === 'cancel') for (const name of names) if (name !== from) await call(name)
  }

  #checkName(site: string, name: string): void {
    if (this.#directory.mayUseName(site, name)) return
    const { ctx, config } = this.#gateway
    ctx.log.warn(
      `site "${site}" wants to end an action of "${name}", which is not one of its names`,
    )
    const message = `site "${config.site}" does not know "${site}" by the name of the try`
    throw gatewayError(misplaced, message)
  }

  async #callProvider(
    { site, owner, flags }: KeyUse,
    request: PhaseTwoRequest,
    action: ExportedAction,
  ): Promise<void> {
    const { phase, method, caller, span } = request
    const { service, [phase]: name } = action
    const key = scopeKey({ site: owner, service, method }, request.key)
    const allFlags = owner === site ? flags : [...flags, 'renamed']
    const attachments = {
      [actionKeyHeader]: key,
      ...(allFlags.length > 0 && { [actionFlagsHeader]: allFlags.join() }),
    }
    // The empty context keeps the client's connections from holding on to this request.
    const end = runWithContext({}, () => this.#methodOf(service, name))
    const context = forwardCaller(span ? { span } : {}, `${caller}@${site}`, attachments)
    const result = await runWithContext(context, () => end(key))
    // Seata's convention: a confirm or cancel that returns false has failed.
    if (result === false) throw new Error(`${service}.${name} has returned false`)
  }

  #methodOf(service: string, name: string): EndMethod {
    const id = `${service} ${name}`
    let end = this.#methods.get(id)
    if (end !== undefined) return end
    const [interfaceName = '', version, uniqueId] = service.split(':')
    const signature = { parameters: [java.string], returns: java.object } as const
    const contract = defineContract(
      interfaceName,
      { [name]: javaMethod({ ...signature, timeoutMs: providerTimeoutMs }) },
      { ...(version && { version }), ...(uniqueId && { uniqueId }) },
    )
    end = this.#rpc.client(contract)[name]!
    this.#methods.set(id, end)
    return end
  }
}

/** The client ignores what gateways have imported, so that a confirm never reaches a third site. */
function createProviderClient({ ctx }: GatewayContext): RpcClient {
  const options = clientOptionsOf(ctx)
  const registry = options.registry!
  const isProvider = (url: string) => parseEndpoint(url)?.metadata[importMarker] === undefined
  return createRpcClient({
    ...options,
    filters: [],
    registry: {
      subscribe: (dataId, onChange, service) =>
        registry.subscribe(
          dataId,
          (urls, kept) => onChange(urls.filter(isProvider), kept),
          service,
        ),
      get outage() {
        return registry.outage
      },
    },
  })
}
