/** One Dubbo call in flight. It is also its own entry in the pending ring and in the timer wheel. */
import {
  argumentName,
  createRequestTemplate,
  DubboCall,
  readErrorText,
  readOutcome,
  responseStatus,
  responseStatusName,
  type DubboFrame,
  type RequestTemplate,
} from '@settee/dubbo/internal'
import { HessianWriter, java, type JavaException } from '@settee/hessian/internal'
import { callerProofHeader, serviceIdOf, type SetteeError } from '@settee/kit/internal'
import { ByteWriter, proofContractHeader } from '@settee/wire/internal'
import { toTransportError, toUnsentError } from '../client/call-errors.ts'
import type { ProviderHealth } from '../client/provider-health.ts'
import type { CallContext, CalledMethod, OutgoingCall } from '../client/transport.ts'
import { isPassedOn, markFailureOfCall, markNotExecuted, rpcError } from '../errors.ts'
import type { JavaSignature } from '../java/method.ts'
import { findJavaSignature } from '../java/signature.ts'
import { put, writeContext } from './context.ts'
import { fromJavaException } from './exceptions.ts'
import { descriptorOf, genericParameters, isGenericName, reportKeyOf } from './protocol.ts'

/** The parameters of `$invoke`, such that `$class` in a user's data does not name a Java class. */
const plainParameters = genericParameters.with(2, java.array(java.plain))

/** What all calls of a method share. */
export interface DubboMethod {
  readonly called: CalledMethod
  /** Undefined for a method without Java types, which is called through `$invoke`. */
  readonly signature: JavaSignature | undefined
  readonly template: RequestTemplate
  /** The proof that `template` contains. */
  readonly proof?: string | undefined
}

export function prepareMethod(called: CalledMethod, proof = called.proof): DubboMethod {
  const { interfaceName, version, uniqueId } = serviceIdOf(called.contract)
  const signature = findJavaSignature(called.method)
  const methodName = signature === undefined ? '$invoke' : (signature.name ?? called.name)
  const template = createRequestTemplate({
    interfaceName,
    version,
    group: uniqueId,
    methodName,
    descriptor: descriptorOf(signature?.parameterTypes ?? genericParameters),
    isOneway: called.method.isOneway,
    attachments: {
      'remote.application': called.application,
      ...(proof !== undefined && {
        [callerProofHeader]: proof,
        [proofContractHeader]: encodeURI(interfaceName),
      }),
      ...(isGenericName(methodName) && { generic: 'true' }),
    },
  })
  return { called, signature, template, proof }
}

export class DubboClientCall extends DubboCall implements OutgoingCall {
  readonly response: Promise<unknown>
  readonly template: RequestTemplate
  readonly timeoutMs: number
  /** The token that the provider demands. */
  token: string | undefined
  report: string | undefined
  readonly #method: DubboMethod
  readonly #request: unknown
  readonly #context: CallContext
  readonly #health: ProviderHealth
  readonly #responseCountAtSend: number
  /** The arguments of a call that waits in the queue of a congested connection. */
  #encodedArguments: Buffer | undefined
  #resolve!: (value: unknown) => void
  #reject!: (error: SetteeError) => void

  constructor(
    method: DubboMethod,
    request: unknown,
    context: CallContext,
    timeoutMs: number,
    health: ProviderHealth,
  ) {
    super()
    this.template = method.template
    this.timeoutMs = timeoutMs
    this.#method = method
    this.#request = request
    this.#context = context
    this.#health = health
    this.#responseCountAtSend = health.answerCount
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  reject(error: SetteeError): void {
    this.#reject(markFailureOfCall(error, isPassedOn(error)))
  }

  writeArguments(hessian: HessianWriter, writer: ByteWriter): void {
    if (this.#encodedArguments !== undefined) return writer.raw(this.#encodedArguments)
    const { signature, called } = this.#method
    const request = this.#request
    const types = signature?.parameterTypes ?? plainParameters
    // Without parameter types, Java finds the method by its name.
    const values = signature?.toArguments(request) ?? [
      called.name,
      null,
      request === undefined ? [] : [request],
    ]
    for (let i = 0; i < types.length; i++) hessian.write(values[i], types[i], argumentName(i))
  }

  writeAttachments(hessian: HessianWriter): void {
    put(hessian, 'token', this.token)
    writeContext(hessian, this.#context, this.sentTimeoutMs, this.#method.called.method.isOneway)
  }

  override onWait(): void {
    const writer = new ByteWriter(256)
    this.writeArguments(new HessianWriter(writer, 'dubbo'), writer)
    this.#encodedArguments = Buffer.from(writer.bytes())
  }

  override onSent(): void {
    this.#resolve(undefined)
  }

  onResponse(frame: DubboFrame): void {
    const { signature, called } = this.#method
    this.#health.onAnswer()
    if (frame.status !== responseStatus.OK) return this.reject(toStatusError(frame, called))
    const { isException, value, responseAttachments } = readOutcome(
      frame,
      signature?.returnType ?? java.plain,
      signature?.exceptionType,
      this.#context.xid !== undefined,
    )
    const report = responseAttachments?.[reportKeyOf(serviceIdOf(called.contract).interfaceName)]
    if (typeof report === 'string') this.report = report
    if (isException) return this.reject(fromJavaException(value as JavaException))
    this.#context.span?.set('rpc.response.size', frame.bodyBytes)
    called.metrics.receivedBytes.record(frame.bodyBytes)
    this.#resolve(value)
  }

  onFailure(error: SetteeError): void {
    const { where: qualifiedName } = this.#method.called
    if (error.code === 'SETTEE_WIRE_TIMEOUT') {
      this.#health.onTimeout(this.timeoutMs, this.#responseCountAtSend)
    }
    this.reject(
      this.wasSent ? toTransportError(error, qualifiedName) : toUnsentError(error, qualifiedName),
    )
  }
}

/** A Java provider reports an unknown service or method only in the text. */
const unknownMethodPattern =
  /Service not found:|Not found exported service:|Not found method |No such method /

/** Dubbo 3.3 drops the cause if it cannot decode a request. */
const undecodedPattern = /^Fail to decode request due to: RpcInvocation /
const undecodedAdvice =
  '; check that the provider has this interface, version, method and parameter types, and that ' +
  'its allow list has the classes of the arguments. Its log has the cause'
const noVersionAdvice = '. The call was sent without a version, because its contract has none'

/** A status other than OK comes from the provider's framework, not from its handler. */
function toStatusError(
  frame: DubboFrame,
  { where: qualifiedName, contract }: CalledMethod,
): SetteeError {
  const { status } = frame
  const text = readErrorText(frame)
  // Java appends its stack trace.
  const [summary = ''] = text.split(/\r?\n/, 1)
  const versionAdvice = serviceIdOf(contract).version === undefined ? noVersionAdvice : ''
  const advice = undecodedPattern.test(summary) ? undecodedAdvice + versionAdvice : ''
  const reason = summary.replace(/^SETTEE_RPC_\w+: /, '') + advice
  const message = `${qualifiedName}: the provider answered ${responseStatusName(status)}: ${reason}`
  switch (status) {
    case responseStatus.SERVER_THREADPOOL_EXHAUSTED_ERROR:
      return markNotExecuted(rpcError('SETTEE_RPC_OVERLOADED', message))
    case responseStatus.CLIENT_TIMEOUT:
    case responseStatus.SERVER_TIMEOUT:
      return rpcError('SETTEE_RPC_TIMEOUT', message)
    // The method has run, but its result could not be written.
    case responseStatus.SERIALIZATION_ERROR:
    case responseStatus.BAD_RESPONSE:
      return rpcError('SETTEE_RPC_BAD_RESULT', message)
    default:
  }
  if (text.startsWith('SETTEE_RPC_BAD_ARGUMENT: '))
    return rpcError('SETTEE_RPC_BAD_ARGUMENT', message)
  const isUnknown =
    status === responseStatus.SERVICE_NOT_FOUND || unknownMethodPattern.test(summary)
  return rpcError(isUnknown ? 'SETTEE_RPC_UNKNOWN_METHOD' : 'SETTEE_RPC_REFUSED', message)
}
