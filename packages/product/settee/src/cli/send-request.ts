/** Sends one request to the first control plane that can be reached, and never sends a change twice. */
import {
  adviseOnClose,
  adviseOnTls,
  createControlPlaneAddresses,
  openAdmission,
  type AppContext,
} from '@settee/boot/internal'
import { cliError } from '@settee/boot/internal/cli'
import { messageOf, systemClock, type Secret } from '@settee/kit/internal'

export interface Target {
  readonly urls: string
  /** The TLS settings, with the keys of `tlsSettings`. */
  readonly tls?: Readonly<Record<string, string>>
  readonly token: Secret
  readonly timeoutMs: number
}

/**
 * Moves the node that an application would choose to the front, so that a change is not sent to an
 * unresponsive node.
 */
async function orderUrls(
  list: string,
  token: Secret,
  admission: AppContext['admission'],
): Promise<Iterable<string>> {
  const addresses = createControlPlaneAddresses(list, token, systemClock, admission)
  const { urls } = addresses
  return urls.length === 1
    ? urls
    : new Set([await addresses.findUrl().catch(() => urls[0]!), ...urls])
}

/** @param path relative to `/api/`. */
export async function sendRequest(
  target: Target,
  verb: string,
  path: string,
  fields: object = {},
): Promise<unknown> {
  const { urls, tls, token, timeoutMs } = target
  const failures: string[] = []
  const { admission, url: urlList } = await openAdmission({ ...tls, url: urls }, systemClock)
  for (const url of await orderUrls(urlList, token, admission)) {
    const address = `${url}/api/${path}`
    let response: Response
    let responseBody: { error?: { message: string } }
    try {
      response = await admission.fetch(address, {
        method: verb,
        signal: AbortSignal.timeout(timeoutMs),
        headers: {
          'content-type': 'application/json',
          ...(token.reveal() !== '' && { authorization: `Bearer ${token.reveal()}` }),
        },
        ...(verb !== 'GET' && { body: JSON.stringify(fields) }),
      })
      if (response.ok && response.headers.get('content-type') === 'application/octet-stream')
        return response.body
      responseBody = (await response.json()) as typeof responseBody
    } catch (error) {
      const { cause, name, message } = error as Error
      const summary = name === 'TimeoutError' ? `no answer within ${timeoutMs} ms` : message
      const reason = `${url}: ${cause instanceof Error ? messageOf(cause) || cause.name : summary}`
      if (verb !== 'GET' && !wasNeverSent(cause)) throw unansweredError(reason)
      failures.push(reason)
      continue
    }
    if (response.ok) return responseBody
    const { status } = response
    if (status === 502 && verb !== 'GET') throw unansweredError(`the leader behind ${url}`)
    throw cliError('SETTEE_CLI_REFUSED', responseBody.error?.message ?? `status ${status}`, {
      details: { status },
    })
  }
  const reason = failures.join('; ')
  const remedy =
    adviseOnTls(reason) ??
    adviseOnClose(reason) ??
    'start one with settee dev, or give its address with --url'
  throw cliError('SETTEE_CLI_UNREACHABLE', `no control plane answers (${reason}); ${remedy}`)
}

/** After these errors, the request cannot have reached a server. */
const connectErrorCodes: readonly unknown[] = [
  'EAI_AGAIN',
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'ERR_INVALID_URL',
  'SETTEE_WIRE_CONNECT_FAILED',
  'UND_ERR_CONNECT_TIMEOUT',
]

function wasNeverSent(cause: unknown): boolean {
  return cause instanceof Error && 'code' in cause && connectErrorCodes.includes(cause.code)
}

/** A change that may have taken effect is not sent to another node, because it could be applied twice. */
function unansweredError(reason: string): Error {
  const remedies = [
    adviseOnTls(reason) ?? [],
    'run settee changes to see whether the change took effect',
  ].flat()
  return cliError('SETTEE_CLI_UNANSWERED', `no answer came from ${reason}; ${remedies.join('; ')}`)
}
