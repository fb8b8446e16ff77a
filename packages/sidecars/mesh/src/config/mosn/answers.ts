/** Translates what a route of MOSN does to responses: its own answers, and changes to headers. */
import { readFixedAnswer, readRedirectHost, redirectStatuses } from '../answers.ts'
import { readResponseHeaderName, readResponseHeaderValue } from '../answers.ts'
import type { Field } from '../field.ts'
import type { HeaderChanges, Redirect, RouteAnswer } from '../model.ts'
import type { Translation } from './translation.ts'

/** Returns undefined for a route that forwards. */
export function translateAnswer(
  route: Field,
  virtualHost: Field,
  mosn: Translation,
): RouteAnswer | undefined {
  const [response, redirect] = [route.get('direct_response'), route.get('redirect')]
  if (!response.isSet && !redirect.isSet) return undefined
  // MOSN answers before it reads how to forward the request.
  const action = route.get('route')
  const unused = action.entries().filter(({ key }) => !/^response_headers_to_/i.test(key))
  mosn.skip(action, ...unused.map(({ key }) => key))
  mosn.skip(route, 'request_mirror_policies')
  mosn.differ("a response of a route itself does not repeat the request's headers")
  if (!response.isSet) return translateRedirect(redirect, virtualHost, mosn)
  mosn.skip(route, 'redirect')
  const status = response.get('status')
  return readFixedAnswer(status.value ? status.integer(200, 599) : 200, response.get('body'))
}

function translateRedirect(field: Field, virtualHost: Field, mosn: Translation): Redirect {
  const [code, scheme] = [field.get('response_code'), field.get('scheme_redirect')]
  const [host, path] = [field.get('host_redirect'), field.get('path_redirect').text('')]
  const status = code.integer(0, 599, 0) || 301
  if (!redirectStatuses.includes(status)) mosn.reject(code, 'must be 301, 302, 303, 307 or 308')
  if (!/^(https?)?$/i.test(scheme.text(''))) mosn.reject(scheme, 'must be http or https')
  if (scheme.text('') !== '' && host.text('') === '') {
    const domains = virtualHost.get('domains').list()
    if (domains.some((one) => /^\*(:\*)?$/.test(one.text()))) {
      mosn.reject(
        scheme,
        'would send clients to any host that a request names; add host_redirect, or list the domains',
      )
    }
    mosn.differ("a redirect to another scheme omits the port of the request's host")
  }
  return {
    kind: 'redirect',
    status,
    scheme: scheme.text('').toLowerCase() || undefined,
    host: host.text('') === '' ? undefined : readRedirectHost(host),
    path:
      encodeURI(path.toWellFormed()).replaceAll(/[?#]/g, (sign) => encodeURIComponent(sign)) ||
      undefined,
  }
}

/** @param levels the route's action, its virtual host and its router. Each adds, and then removes. */
export function translateResponseHeaders(
  levels: readonly Field[],
  mosn: Translation,
): HeaderChanges | undefined {
  const removed = new Set<string>()
  let added: [name: string, value: string][] = []
  const remove = (name: string): void => {
    removed.add(name)
    added = added.filter(([other]) => other !== name)
  }
  for (const level of levels) {
    for (const option of level.get('response_headers_to_add').list()) {
      const [key, value] = [option.get('header').get('key'), option.get('header').get('value')]
      const name = readResponseHeaderName(key, key.text())
      if (/^%.+%$/.test(value.text('')))
        mosn.reject(option, 'uses a variable, which is not supported')
      if (!option.get('append').boolean(true)) remove(name)
      added.push([name, readResponseHeaderValue(value, value.text(''))])
    }
    for (const field of level.get('response_headers_to_remove').list())
      remove(readResponseHeaderName(field, field.text()))
  }
  return removed.size + added.length === 0 ? undefined : { removed: [...removed], added }
}
