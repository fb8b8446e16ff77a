/** The home side of calls: accepts local callers, checks their right, and sends the call over a link. */
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { nameAddressSettings } from '@settee/boot/internal'
import { SetteeError, forwardedCallerHeader, type Permission } from '@settee/kit/internal'
import { keepAlive, quote } from '@settee/mesh/internal/embed'
import type { Exchange, Failure, FrameCall } from '@settee/mesh/internal/embed'
import {
  assertMayBind,
  callersOfSocket,
  findCaller,
  listen,
  ProofWaiter,
} from '@settee/wire/internal'
import type { ConnectionCallers, RequestHeaders } from '@settee/wire/internal'
import { actionKeyHeader, type GatewayContext } from '../types.ts'
import { actionFlagsHeader, actionTimeHeader } from '../tcc/action-headers.ts'
import type { Call, Inspector } from './call.ts'
import { refuse, toFailure } from './failures.ts'
import type { Import, Imports } from './imports.ts'
import { anonymous, callerPattern, Side } from './side.ts'
import type { OutgoingTry } from './tcc-hooks.ts'
import { noteTripleResult } from './try-result.ts'

/** Also its name in `--allow-plaintext`. */
const listenerName = 'gateway'
/** Callers choose the names of methods. */
const maxPermissionsPerService = 1024
const noHeaders: readonly string[] = []

export class HomeSide extends Side {
  readonly #imports: Imports
  readonly #proofWaiter: ProofWaiter
  #stopWatchingAccess: (() => void) | undefined
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket))

  constructor(gateway: GatewayContext, imports: Imports) {
    super(gateway, 'imports', imports, (host) => imports.dial(host))
    this.#imports = imports
    this.#proofWaiter = new ProofWaiter(gateway.ctx.access, gateway.ctx.clock)
    // A failure to accept one connection does not affect the others.
    this.#server.on('error', () => {})
  }

  /** Undefined until a service is imported. */
  get port(): number | undefined {
    return (this.#server.address() as AddressInfo | null)?.port
  }

  async configure(): Promise<void> {
    const { config, ctx } = this.gateway
    const { host, port, advertise } = config.local
    if (!this.#server.listening) {
      if (config.imports.services.length === 0) return
      try {
        assertMayBind(listenerName, host, ctx.allowRemote)
        await listen(this.#server, listenerName, host, port, ctx.admission)
      } catch (error) {
        const setting = `"local.listen" in the gateway's file`
        throw nameAddressSettings(error, { host: setting, port: setting })
      }
    }
    this.#imports.configure({ host, port: this.port!, advertise })
  }

  override async start(): Promise<void> {
    await super.start()
    const { access } = this.gateway.ctx
    this.proxy.listeners.get(this.name)!.accessControl = {
      admit: () => undefined,
      checkAgain: (request) => this.#checkAgain(request as Exchange),
    }
    this.#stopWatchingAccess = access.onChange(() => {
      this.proxy.runtime.accessVersion++
    })
  }

  /** Ends a stream whose caller has lost its right or its credential. */
  #checkAgain(request: Exchange): void {
    const { identity, permission } = this.callOf(request)
    const isRevoked =
      identity !== undefined && this.gateway.ctx.access.isRevoked(identity.credential)
    const denial = isRevoked
      ? new SetteeError('SETTEE_ACCESS_DENIED', false, "the caller's credential has been revoked", {
          status: 403,
        })
      : permission?.check(identity)
    if (denial?.retryable === false)
      request.fail({ ...toFailure(denial), cause: 'DENIED', mayHaveRun: true })
  }

  override async close(): Promise<void> {
    this.#stopWatchingAccess?.()
    await this.#imports.withdraw()
    this.#server.close()
    await super.close()
    this.#imports.close()
  }

  /** The provider may have acted on the earlier messages of a stream. */
  onRequestData(request: Exchange, chunk: Buffer): Failure | undefined {
    const call = this.callOf(request)
    if (!call.xid.includes(':')) return undefined
    const text = call.tail + chunk.toString('latin1')
    call.tail = text.slice(-call.xid.length)
    if (!text.includes(call.xid)) return undefined
    const message = 'the call cannot cross: a message contains its xid'
    return {
      ...refuse('SETTEE_GATEWAY_BAD_CALL', message),
      cause: 'FILTER_ABORTED',
      mayHaveRun: true,
    }
  }

  onResponseData(request: Exchange, chunk: Buffer): void {
    const call = this.callOf(request)
    if (call.branch !== undefined) noteTripleResult(call, chunk)
  }

  delayResponse(request: Exchange): Promise<Failure | undefined> | undefined {
    const { branch, errorCode, isResultFalse } = this.callOf(request)
    if (branch === undefined || errorCode !== undefined || isResultFalse) return undefined
    return branch.reportSuccess().then(
      () => undefined,
      (error: unknown) => toFailure(error, 'FILTER_ABORTED'),
    )
  }

  protected describeEndpoint({ site }: Call): string {
    return `the gateway of "${site}"`
  }

  protected admit(
    request: Exchange,
    call: Call,
    inspector: Inspector,
    headers: RequestHeaders,
  ): Failure | undefined {
    const { protocol } = inspector
    const found = this.#imports.table.get(protocol, call.service)
    if (found === undefined) {
      return refuse('SETTEE_GATEWAY_NOT_IMPORTED', `${quote(call.service)} is not imported`)
    }
    call.site = found.site
    call.service = found.name
    call.clusterName = found.clusterName
    call.allowList = found.allowList
    const failure = this.checkCall(call) ?? this.#authorize(request, call, found, headers)
    if (failure !== undefined || call.step !== undefined) return failure
    let isOffered = false
    let tryOf: string | undefined
    for (const { service } of found.offers) {
      isOffered ||= service.protocols.includes(protocol)
      if (service.tccMethods.includes(call.method)) tryOf = service.name
    }
    if (!isOffered) return this.#explainAbsence(call, inspector)
    const added = call.caller === anonymous ? noHeaders : [forwardedCallerHeader, call.caller]
    inspector.cleanRequest(request, call, added)
    if (call.xid === '') return undefined
    if (hasInFrame(request, call.xid)) throw new Error('an argument or a header contains its xid')
    if (tryOf === undefined) return checkOutsideCall(call, found)
    if (this.tcc === undefined || (request as Partial<FrameCall>).isOneway === true) {
      return refuse('SETTEE_GATEWAY_ACTION_REFUSED', 'the call cannot be the try of a TCC action')
    }
    const { xid, site, caller, method, idempotencyKey: id, hasLostKey } = call
    const named = { xid, site, caller, service: tryOf, method, protocol, id, hasLostKey }
    // The key of the action takes the place of the idempotency key.
    call.hasLostKey = false
    call.step = () => this.#register(request, named)
    return undefined
  }

  #accept(socket: Socket): void {
    const peer = callersOfSocket(this.gateway.ctx.access, socket)
    const origin = { remoteAddress: socket.remoteAddress ?? '', destination: '' }
    keepAlive(socket)
    this.proxy.accept(socket, { listener: this.name, peer, ...origin })
  }

  #authorize(
    request: Exchange,
    call: Call,
    found: Import,
    headers: RequestHeaders,
  ): Failure | undefined {
    const connection = request.source.peer as ConnectionCallers
    const caller = findCaller(this.gateway.ctx.access, found.contract, headers, connection)
    if (caller instanceof Error) {
      // A request that has started has already waited.
      const wait = request.filters.length === 0 && this.#proofWaiter.wait(found.contract, headers)
      if (!wait) return toFailure(caller, caller.retryable ? 'OVERLOADED' : undefined)
      call.step = () => wait.then(() => (request.isDone ? undefined : this.inspect(request, call)))
      return undefined
    }
    call.caller = caller?.name ?? anonymous
    call.identity = caller
    call.permission = this.#permissionOf(found, call.method)
    const denial = call.permission.check(caller)
    if (denial !== undefined) return toFailure(denial, denial.retryable ? 'OVERLOADED' : undefined)
    if (callerPattern.test(call.caller)) return undefined
    throw new Error('the name of its caller must be printable ASCII without "@"')
  }

  #permissionOf({ contract, permissions }: Import, method: string): Permission {
    let permission = permissions.get(method)
    if (permission !== undefined) return permission
    permission = this.gateway.ctx.access.permission('call', contract, method)
    if (permissions.size < maxPermissionsPerService) permissions.set(method, permission)
    return permission
  }

  #explainAbsence({ site, service }: Call, { protocol }: Inspector): Failure {
    if (!this.#imports.isServing(site)) {
      const message = `the site "${site}" has no link or offers nothing; the call was not executed`
      return refuse('SETTEE_GATEWAY_UNAVAILABLE', message)
    }
    const message = `the site "${site}" does not export "${service}" over ${protocol} to this site`
    return refuse('SETTEE_GATEWAY_NOT_EXPORTED', message)
  }

  async #register(
    request: Exchange,
    named: Omit<OutgoingTry, 'span'>,
  ): Promise<Failure | undefined> {
    const call = this.callOf(request)
    try {
      call.branch = await this.tcc!.onOutgoingTry({ ...named, span: request.span })
    } catch (error) {
      return toFailure(error)
    }
    call.key = call.branch.key
    if (request.isDone) return undefined
    request.setHeader(actionKeyHeader, call.key)
    if (call.branch.at !== undefined) request.setHeader(actionTimeHeader, String(call.branch.at))
    if (call.branch.isRepeat === true) request.setHeader(actionFlagsHeader, 'repeat')
    return undefined
  }
}

/** No xid crosses, so a rollback would leave the writes of an ordinary call in place. */
function checkOutsideCall({ method }: Call, found: Import): Failure | undefined {
  if (found.outsideMethods.includes(method)) return undefined
  return refuse(
    'SETTEE_GATEWAY_BAD_CALL',
    `"${method}" of "${found.name}" is called in a global transaction, but no rollback could undo ` +
      `it at site "${found.site}"; call a TCC action, or leave the transaction with tx.outside() ` +
      '(in Java, Propagation.NOT_SUPPORTED). If the method only reads, import the service as ' +
      `{ name: ${found.name}, outsideMethods: [${method}] }`,
  )
}

/** Finds an xid that the application has copied, as Seata does into a `BusinessActionContext`. */
function hasInFrame(request: Exchange, xid: string): boolean {
  if (request.protocol === 'http2' || !xid.includes(':')) return false
  const { bytes, sizeBytes } = request as FrameCall
  return bytes.subarray(0, sizeBytes).includes(xid)
}
