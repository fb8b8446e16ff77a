/** Sends one request to the first control plane that can be reached, and never sends a change twice. */
import {
  adviseOnClose,
  adviseOnTls,
  createControlPlaneAddresses,
  openAdmission,
  type AppContext,
} from '@settee/boot/internal'
import { cliError } from '@settee/boot/internal/cli'
import { messageOf, release, systemClock, type Secret } from '@settee/kit/internal'

export interface Target {
  readonly urls: string
  /** The TLS settings, with the keys of `tlsSettings`. */
  readonly tls?: Readonly<Record<string, string>>
  readonly token: Secret
  readonly timeoutMs: number
  /** The value of `--request-id` with which the command can be repeated. */
  readonly commandId?: string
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
  let addressAdvice = 'start one with settee dev, or give its address with --url'
  const { admission, url: urlList } = await openAdmission({ ...tls, url: urls }, systemClock)
  for (const url of await orderUrls(urlList, token, admission)) {
    const address = `${url}/api/${path}`
    let response: Response | undefined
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
      const foreign = error instanceof SyntaxError && response
      const reason = foreign
        ? describeForeignAnswer(url, foreign)
        : `${url}: ${describeFailure(error as Error, timeoutMs)}`
      if (verb !== 'GET' && !wasNeverSent((error as Error).cause))
        throw unansweredError(target, reason)
      if (foreign) addressAdvice = foreignAnswerAdvice
      failures.push(reason)
      continue
    }
    if (response.ok) return responseBody
    if (response.status === 502 && verb !== 'GET')
      throw unansweredError(target, `the leader behind ${url}`)
    throw refusalError(url, response, responseBody.error?.message)
  }
  const reason = failures.join('; ')
  const remedy = adviseOnTls(reason) ?? adviseOnClose(reason) ?? addressAdvice
  throw cliError('SETTEE_CLI_UNREACHABLE', `no control plane answers (${reason}); ${remedy}`)
}

const foreignAnswerAdvice =
  "check that --url leads to the control plane's own port (7091 by default), not to an application or its mounted console"

function describeForeignAnswer(url: string, { status }: Response): string {
  return `${url}: something else answered with status ${status}`
}

function describeFailure({ cause, name, message }: Error, timeoutMs: number): string {
  if (cause instanceof Error) return messageOf(cause) || cause.name
  return name === 'TimeoutError' ? `no answer within ${timeoutMs} ms` : message
}

/** @param message absent if the body is not an error of the API. */
function refusalError(url: string, response: Response, message?: string): Error {
  const { status } = response
  const text = message ?? `${describeForeignAnswer(url, response)}; ${foreignAnswerAdvice}`
  // A follower forwards requests, so during a rolling upgrade the leader's release decides.
  const advice = text.startsWith('there is nothing at /api/')
    ? `; check that the control plane, in a cluster its leader, runs Settee ${release} like this command`
    : ''
  return cliError('SETTEE_CLI_REFUSED', text + advice, { details: { status } })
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
function unansweredError({ commandId }: Target, reason: string): Error {
  const remedies = [
    adviseOnTls(reason) ?? [],
    'run settee changes to see whether the change took effect',
    commandId === undefined ? [] : `to repeat it safely, add --request-id ${commandId}`,
  ].flat()
  return cliError('SETTEE_CLI_UNANSWERED', `no answer came from ${reason}; ${remedies.join('; ')}`)
}
