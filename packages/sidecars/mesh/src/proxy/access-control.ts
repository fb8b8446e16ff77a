/**
 * Identity and rights of the sidecar's application. The inbound listener finds the caller of each
 * request and checks its right `call`. The outbound listener adds the proof of the sidecar's token.
 */
import { unescape } from 'node:querystring'
import { accessNameOf, callerProofHeader, forwardedCallerHeader } from '@settee/kit/internal'
import { messageOf, openAccess } from '@settee/kit/internal'
import type { Access, Caller, SetteeError } from '@settee/kit/internal'
import { grpcHealthContract } from '@settee/registry/internal/check-identity'
import { ConnectionCallers, findCaller } from '@settee/wire/internal'
import { proofContractHeader, ProofWaiter } from '@settee/wire/internal'
import type { ApplicationConfig } from '../config/model.ts'
import { createFailure, quote, type Failure } from '../core/failure.ts'
import type { FilterRequest } from '../filters.ts'
import type { ClientConnection } from './client-connection.ts'
import type { Runtime } from './runtime.ts'

/** What access control needs of an `Exchange`. */
export interface CheckedRequest extends FilterRequest {
  readonly source: ClientConnection
  readonly runtime: Pick<Runtime, 'access'>
  readonly isDone: boolean
  caller: Caller | undefined
  provenContract?: string | undefined
  readCalledMethod?(isEnforced: boolean): string
  fail(failure: Failure): void
}

/** What a listener does with a request before its filters see it. */
export interface AccessControl {
  /** Returns why the request is refused, or a promise of that if it must wait for a new token. */
  admit(request: CheckedRequest): Failure | Promise<Failure | undefined> | undefined
  /** Ends a running request whose caller has lost the right to it. */
  checkAgain?(request: CheckedRequest): void
  /** Returns why the connection that a request has opened, such as a WebSocket, must end. */
  findWithdrawal?(request: CheckedRequest): Failure | undefined
}

const healthPath = `/${grpcHealthContract}/Check`
const identifierPattern = /^[\p{L}\p{N}_$]*/u
const callersBySource = new WeakMap<ClientConnection, ConnectionCallers>()

/** The argument of `findCaller` for a connection. The proxy closes it when they are revoked. */
export function callersOf(source: ClientConnection): ConnectionCallers {
  let callers = callersBySource.get(source)
  if (callers !== undefined) return callers
  callers = new ConnectionCallers(source.tls?.certificate)
  callersBySource.set(source, callers)
  return callers
}

export function createAccessControl(
  listenerName: string,
  application: ApplicationConfig | undefined,
  runtime: Runtime,
): AccessControl | undefined {
  if (runtime.access === openAccess) return undefined
  if (listenerName === application?.inbound) return new InboundControl(application, runtime)
  return listenerName === application?.outbound ? { admit: addProof } : undefined
}

class InboundControl implements AccessControl {
  readonly #access: Access
  readonly #waiter: ProofWaiter
  readonly #interfaceNames: readonly string[]
  /** The services that a plain HTTP request may reach. Its client chooses the host freely. */
  readonly #httpServices: readonly string[]

  constructor({ services }: ApplicationConfig, { access, clock, name: ownName }: Runtime) {
    this.#access = access
    this.#waiter = new ProofWaiter(access, clock)
    this.#interfaceNames = services
      .filter(({ protocol }) => protocol !== 'http')
      .map(({ name }) => accessNameOf(name))
    const namesOf = (...protocols: string[]): string[] =>
      services
        .filter((one) => protocols.includes(one.protocol))
        .map((one) => accessNameOf(one.name))
    // Dubbo can also serve a Triple service at REST paths of the application's choice.
    const candidates = [namesOf('http'), namesOf('tri', 'grpc'), [ownName]]
    this.#httpServices = candidates.find((names) => names.length > 0)!
  }

  admit(request: CheckedRequest): Failure | Promise<Failure | undefined> | undefined {
    const failure = this.#check(request)
    if (failure?.code !== 'SETTEE_WIRE_BAD_PROOF') return failure
    const arrival = this.#waiter.wait(this.#targetOf(request)[0], request)
    return arrival?.then(() => (request.isDone ? undefined : this.#check(request))) ?? failure
  }

  checkAgain(request: CheckedRequest): void {
    const failure = this.findWithdrawal(request)
    if (failure !== undefined) request.fail({ ...failure, cause: 'DENIED', mayHaveRun: true })
  }

  findWithdrawal(request: CheckedRequest): Failure | undefined {
    return this.#check(request, true)
  }

  #check(request: CheckedRequest, isRunning = false): Failure | undefined {
    const access = this.#access
    let contract: string, method: string, others: readonly string[] | undefined
    try {
      ;[contract, method, others] = this.#targetOf(request)
    } catch (error) {
      return createFailure('BAD_REQUEST', `access rules cannot be applied: ${messageOf(error)}`)
    }
    const caller = findCaller(access, contract, request, callersOf(request.source), isRunning)
    if (caller instanceof Error) return toFailure(caller)
    request.caller = caller
    let refusal = access.permission('call', contract, method).check(caller)
    for (const other of others ?? [])
      if (other !== contract) refusal ??= access.permission('call', other, method).check(caller)
    return refusal && toFailure(refusal)
  }

  /** @throws if the application could run another method than the one that is returned. */
  #targetOf(
    request: CheckedRequest,
  ): [contract: string, method: string, others?: readonly string[]] {
    const { service, path } = request
    const isFramed = request.readCalledMethod !== undefined
    if (isFramed) {
      const isEnforced = this.#access.isEnforced?.('call') ?? true
      return [accessNameOf(service), request.readCalledMethod!(isEnforced)]
    }
    // Triple also accepts plain HTTP at the path of a method.
    const [, first = '', segment = ''] = path.split('/', 3)
    if (service === '' && !this.#interfaceNames.includes(first)) {
      const services = this.#httpServices
      // The rules of all these services apply, so the client may choose the one that it proves.
      const named = findProvenName(request, services)
      const contract = services.includes(request.host) ? request.host : (named ?? services[0]!)
      return [contract, request.method, services]
    }
    // Whoever may call one of the services may check their health.
    const checked = path === healthPath ? findProvenName(request, this.#interfaceNames) : undefined
    if (checked !== undefined) return [checked, '']
    // Triple's REST paths may have a suffix after the method, as in `refund.json`.
    const method = identifierPattern.exec(unescape(segment))![0]
    const isHidden = method.startsWith('$invoke') || (service !== '' && segment !== request.method)
    if (isHidden && (this.#access.isEnforced?.('call', first) ?? true))
      throw new Error(`the path ${quote(path)} does not name the method; call the method directly`)
    return [
      first,
      method,
      service === '' && this.#httpServices.includes(first) ? this.#httpServices : [],
    ]
  }
}

/** Returns the contract that the request's proof claims to be for, if it is one of `names`. */
function findProvenName(request: CheckedRequest, names: readonly string[]): string | undefined {
  const name = request.header(proofContractHeader)
  return name === undefined ? undefined : names.find((one) => encodeURI(one) === name)
}

function addProof(request: CheckedRequest): Failure | undefined {
  const contract = accessNameOf(request.service) || request.host
  const proof = contract === '' ? undefined : request.runtime.access.proofFor(contract)
  if (proof === undefined) return undefined
  request.provenContract = contract
  try {
    request.setHeader(callerProofHeader, proof)
    if (request.protocol !== 'bolt') request.setHeader(proofContractHeader, encodeURI(contract))
    // Dubbo copies this from the request that the application is serving.
    if (request.header(forwardedCallerHeader) !== undefined)
      request.setHeader(forwardedCallerHeader, null)
    return undefined
  } catch (error) {
    return createFailure('BAD_REQUEST', `the caller's proof cannot be added: ${messageOf(error)}`)
  }
}

/** The caller gets the same code as from a provider. */
function toFailure({ code, message, retryable, status }: SetteeError): Failure {
  if (retryable) return createFailure('OVERLOADED', message)
  return { ...createFailure('DENIED', message, status), code }
}
