/** Chooses the headers and the codec with which a method is called at a provider. */
import {
  createRequestTemplate,
  jsonCodec,
  sofaRequestClass,
  valueCodec,
  type ContentCodec,
  type RequestTemplate,
} from '@settee/bolt/internal'
import type { SetteeError } from '@settee/kit/internal'
import type { CalledMethod, CalledProvider } from '../client/transport.ts'
import { badOption } from '../errors.ts'
import { findJavaSignature } from '../java/signature.ts'
import type { ProtoSignature } from '../proto/method.ts'
import { createProtobufCodec } from './protocol.ts'

interface MethodTemplates {
  /** For a plain method, and for Settee providers that serve the contract with plain methods. */
  readonly settee: RequestTemplate
  /** For a plain method at other providers. */
  readonly sofa: RequestTemplate
  /** For a Java or proto method. */
  readonly byProvider: WeakMap<CalledProvider, RequestTemplate | SetteeError>
}

const templatesByMethod = new WeakMap<CalledMethod, MethodTemplates>()
const setteeTemplates = new WeakSet<RequestTemplate>()

/** Returns an error if the provider's URL is invalid. */
export function chooseTemplate(
  method: CalledMethod,
  provider: CalledProvider,
): RequestTemplate | SetteeError {
  let templates = templatesByMethod.get(method)
  if (templates === undefined) {
    templates = {
      settee: createTemplate(method, method.name, valueCodec, true),
      sofa: createTemplate(method, method.name, jsonCodec, false),
      byProvider: new WeakMap(),
    }
    templatesByMethod.set(method, templates)
  }
  if (method.method.encoding === undefined) {
    return provider.isSettee ? templates.settee : templates.sofa
  }
  let template = templates.byProvider.get(provider)
  if (template === undefined) {
    template = servesOnlyJson(provider) ? templates.settee : createTypedTemplate(method, provider)
    templates.byProvider.set(provider, template)
  }
  return template
}

/** Whether the template is for a Settee server, which knows the frame that cancels a call. */
export function speaksSettee(template: RequestTemplate): boolean {
  return setteeTemplates.has(template)
}

/** True while a contract is being converted from plain methods. */
function servesOnlyJson({ parameters }: CalledProvider): boolean {
  return parameters.has('settee') && parameters.get('serialization') === 'json'
}

function createTypedTemplate(
  method: CalledMethod,
  { url, parameters }: CalledProvider,
): RequestTemplate | SetteeError {
  // An address without parameters may be that of a Java service.
  const isSettee = parameters.has('settee')
  const signature = findJavaSignature(method.method)
  if (signature === undefined) {
    const { request, response } = method.method.encoding as ProtoSignature
    // SOFARPC looks for the method of the Java interface, whose name is that of the key.
    return createTemplate(method, method.name, createProtobufCodec(request, response), isSettee)
  }
  const dialect = parameters.get('hessian') ?? 'sofa3'
  if (dialect !== 'sofa3' && dialect !== 'sofa4') {
    return badOption(`the parameter "hessian" of ${JSON.stringify(url)} must be sofa3 or sofa4`)
  }
  const { serviceName } = method.contract
  const methodName = signature.name ?? method.name
  const codec = signature.sofaHessian.createCallCodec(serviceName, methodName, signature, dialect)
  return createTemplate(method, methodName, codec, isSettee)
}

function createTemplate(
  { application, contract: { serviceName }, method: { isOneway } }: CalledMethod,
  methodName: string,
  codec: ContentCodec,
  isSettee: boolean,
): RequestTemplate {
  const routing = [
    ['sofa_head_target_service', serviceName],
    ['sofa_head_method_name', methodName],
  ] as const
  // A Settee server needs no other headers. SOFARPC's servers, filters and meshes rely on them.
  const headers: readonly (readonly [string, string])[] = isSettee
    ? routing
    : [
        ['service', serviceName],
        ...routing,
        ['app', application],
        ['protocol', 'bolt'],
        ['type', isOneway ? 'oneway' : 'sync'],
      ]
  const options = { className: sofaRequestClass, oneway: isOneway, codec, headers }
  const template = createRequestTemplate(options)
  if (isSettee) setteeTemplates.add(template)
  return template
}
