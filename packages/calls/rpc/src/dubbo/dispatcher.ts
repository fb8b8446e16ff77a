/** Finds the method of each Dubbo request, decodes its arguments, and has it run. */
import {
  formatDescriptor,
  RequestReader,
  type DubboFrame,
  type RequestHead,
} from '@settee/dubbo/internal'
import { javaValueToPlain } from '@settee/hessian/internal'
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import { rpcError } from '../errors.ts'
import { findJavaSignature } from '../java/signature.ts'
import type { CallRunner } from '../server/call-runner.ts'
import type { ServedMethod } from '../server/served-methods.ts'
import type { ServedService } from '../server/served-services.ts'
import type { ProtocolOptions } from '../server/server-protocol.ts'
import { readContext } from './context.ts'
import { realize } from './generic.ts'
import { descriptorOf, genericParameters, isGenericName } from './protocol.ts'
import { DubboServerCall, type DubboCaller } from './server-call.ts'

/** A method with the request for its handler. */
interface Invocation {
  readonly method: ServedMethod
  readonly request: unknown
}

const genericDescriptor = descriptorOf(genericParameters)

export function dispatch(
  frame: DubboFrame,
  caller: DubboCaller,
  { runner, services }: ProtocolOptions,
): void {
  let call: DubboServerCall | undefined
  let invocation: Invocation | undefined
  try {
    const reader = new RequestReader(frame, caller.requestCache)
    const attachments = reader.readAttachments()
    const context = readContext(attachments, frame.isTwoWay ? runner.readArrivalTime() : undefined)
    call = new DubboServerCall(frame, caller, context, attachments)
    if (!runner.admit(call)) return
    const { protocolVersion, interfaceName, version, methodName, descriptor } = reader.head
    if (protocolVersion === '2.0.2') call.reportsFor = interfaceName
    const service = services.find(interfaceName, version, attachments['group'])
    if (service === undefined) {
      throw unknownService(
        reader.head,
        services.describeOthers(interfaceName),
        attachments['group'],
      )
    }
    if (methodName === '$echo') return call.echo(reader.readArguments()[0])
    call.isGeneric = isGenericName(methodName) && descriptor === genericDescriptor
    invocation = (call.isGeneric ? readGeneric : read)(reader, service, call, runner)
  } catch (error) {
    if (call !== undefined) return runner.refuseWith(call, toRefusal(error))
    return runner.refuseUnreadable(new DubboServerCall(frame, caller), messageOf(error))
  }
  if (invocation === undefined) return
  call.signature = findJavaSignature(invocation.method.method)
  runner.run(invocation.method, invocation.request, call)
}

/** Returns undefined if the call has been refused. */
function read(
  reader: RequestReader,
  service: ServedService,
  call: DubboServerCall,
  runner: CallRunner,
): Invocation | undefined {
  const method = findMethod(service, reader.head.methodName, reader.head.descriptor)
  if (!runner.authorize(method, call)) return undefined
  const signature = findJavaSignature(method.method)
  const values = reader.readArguments(signature?.parameterTypes)
  return { method, request: signature ? signature.fromArguments(values) : toPlainRequest(values) }
}

function readGeneric(
  reader: RequestReader,
  service: ServedService,
  call: DubboServerCall,
  runner: CallRunner,
): Invocation | undefined {
  const generic = call.header('generic') ?? 'true'
  if (!/^(true|raw\.return)$/i.test(generic)) {
    throw new Error(`generic=${generic} is not supported; set generic=true in the caller`)
  }
  type Arguments = [string, string[] | null, unknown[] | null]
  const [name, classNames, passedValues] = reader.readArguments(genericParameters) as Arguments
  const method = findMethod(service, name, classNames ? formatDescriptor(classNames) : undefined)
  if (!runner.authorize(method, call)) return undefined
  const values = passedValues ?? []
  const signature = findJavaSignature(method.method)
  if (signature === undefined) return { method, request: toPlainRequest(values) }
  const types = signature.parameterTypes
  if (values.length !== types.length) {
    throw new Error(`${method.where} has ${types.length} parameters, not ${values.length}`)
  }
  return { method, request: signature.fromArguments(realize(values, types)) }
}

/** A method without Java types gets nothing, the only argument, or an array of several. */
function toPlainRequest(values: readonly unknown[]): unknown {
  return javaValueToPlain(values.length > 1 ? values : values[0], 'request')
}

/** @param descriptor undefined if the caller gives no types; the name must then be unique. */
function findMethod(
  service: ServedService,
  name: string,
  descriptor: string | undefined,
): ServedMethod {
  const overloads = service.overloadsOf(name)
  if (descriptor === undefined && overloads.length > 1) {
    throw new Error(`the method "${name}" is overloaded, so the call must name its parameter types`)
  }
  for (const served of overloads) {
    const { encoding, streams } = served.method
    if (streams !== undefined) continue
    if (encoding === undefined) return served
    const types = findJavaSignature(served.method)?.parameterTypes
    if (types !== undefined && (descriptor === undefined || descriptor === descriptorOf(types))) {
      return served
    }
  }
  const message =
    `${service.contract.serviceName}.${name}(${descriptor ?? ''}) is not served over dubbo://; ` +
    'check that caller and provider have the same contract'
  throw rpcError('SETTEE_RPC_UNKNOWN_METHOD', message)
}

function unknownService(
  { interfaceName, version }: RequestHead,
  advice: string,
  group = '',
): SetteeError {
  const message =
    `"${interfaceName}" with the version "${version}" and the group "${group}" is not served ` +
    `here; check the version and the uniqueId of the contract${advice}`
  return rpcError('SETTEE_RPC_UNKNOWN_METHOD', message)
}

function toRefusal(error: unknown): SetteeError {
  if (isSetteeError(error, 'SETTEE_RPC_UNKNOWN_METHOD')) return error
  return rpcError('SETTEE_RPC_BAD_ARGUMENT', messageOf(error), { cause: error })
}
