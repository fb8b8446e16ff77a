/**
 * Forwards API requests to the leader of a cluster. A follower sends the request unchanged, so that
 * the leader authenticates the caller itself. During a takeover the request waits.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { messageOf, sleep } from '@settee/kit/internal'
import { originOf, pipeBody } from '@settee/wire/internal'
import { bootError } from '../errors.ts'
import type { AppContext } from '../module.ts'

const http = process.getBuiltinModule('node:http')

/** No new attempt begins after this time, in ms. */
const retryWindowMs = 2500
const retryDelayMs = 25
/** How often a node with an open event stream checks that it still leads, in ms. */
const streamCheckMs = 1000
/** Hop-by-hop headers, which must not be forwarded (RFC 9110 7.6.1). */
const hopHeaders = new Set(['connection', 'keep-alive', 'upgrade', 'expect'])

/**
 * @returns false if this node must answer the request itself.
 * @throws SETTEE_HTTP_UNAVAILABLE if nothing was done; SETTEE_HTTP_UNANSWERED if the outcome is
 *   unknown.
 */
export async function forwardToLeader(
  ctx: AppContext,
  request: IncomingMessage,
  response: ServerResponse,
  url: URL,
): Promise<boolean> {
  const { clock, modules } = ctx
  const cluster = ctx.cluster!
  const [, , , name, ...path] = url.pathname.split('/')
  const running = modules.find(({ module }) => module.name === name && module.api)
  if (running?.module.isClientApi) return false
  if (running?.instance.isLocal?.(`/${path.join('/')}`, url.searchParams)) return false
  const isReadOnly = request.method === 'GET' || request.method === 'HEAD'
  const deadlineMs = clock.monotonic() + retryWindowMs
  let failureReason = "this node cannot confirm its lead with the journal's database"
  const recordFailure = (error: unknown): undefined => void (failureReason = messageOf(error))
  for (; !request.socket.destroyed; await sleep(retryDelayMs, clock)) {
    const isPastDeadline = clock.monotonic() >= deadlineMs
    // A request to the system API waits until all modules have started, because that API covers all
    // of them. After the deadline the request is served anyway, and a module that has not started
    // refuses it.
    const requiredModules = running === undefined || name === 'system' ? modules : [running]
    if (
      cluster.isCurrent &&
      (isPastDeadline || requiredModules.every(({ leaderProxy }) => !leaderProxy))
    ) {
      if (name === 'events') endWhenLeadershipIsLost(ctx, response)
      return false
    }
    if (isPastDeadline) break
    if (cluster.epoch > 0) continue
    const socket = await cluster.tunnel('http', originOf(request.socket)).catch(recordFailure)
    if (socket === undefined) continue
    if (await relay(request, response, socket, isReadOnly).catch(recordFailure)) return true
    if (isReadOnly) continue
    const message = `the leader did not answer (${failureReason}); run settee changes to see whether the change took effect`
    throw bootError('SETTEE_HTTP_UNANSWERED', message)
  }
  response.setHeader('retry-after', 1)
  throw bootError(
    'SETTEE_HTTP_UNAVAILABLE',
    `no leader answers (${failureReason}); see settee cluster list`,
  )
}

/** Resolves when the leader's response has begun. */
function relay(
  request: IncomingMessage,
  response: ServerResponse,
  socket: Socket,
  isReadOnly: boolean,
): Promise<true> {
  return new Promise((resolve, reject) => {
    if (request.socket.destroyed) {
      socket.destroy()
      return resolve(true)
    }
    const { method, url: path } = request
    const omittedHeaders = isReadOnly ? ['content-length', 'transfer-encoding'] : []
    const headers = forwardableHeaders(request, omittedHeaders)
    const closeTunnel = (): void => void socket.destroy()
    response.on('close', closeTunnel)
    socket.on('close', () => response.off('close', closeTunnel))
    const leaderRequest = http.request({ method, path, headers, createConnection: () => socket })
    leaderRequest.on('error', reject).on('response', (leaderResponse) => {
      response.writeHead(
        leaderResponse.statusCode!,
        forwardableHeaders(leaderResponse, ['transfer-encoding']),
      )
      pipeBody(leaderResponse, response)
      resolve(true)
    })
    if (isReadOnly) leaderRequest.end()
    else request.pipe(leaderRequest)
  })
}

function forwardableHeaders({ headers }: IncomingMessage, except: readonly string[]) {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !hopHeaders.has(name) && !except.includes(name)),
  )
}

/**
 * Ends the stream when this node stops leading. Otherwise a console would show stale data as live.
 */
function endWhenLeadershipIsLost({ clock, cluster }: AppContext, response: ServerResponse): void {
  const check = (): void => {
    if (cluster!.isCurrent) timer = clock.after(streamCheckMs, check)
    else response.destroy()
  }
  let timer = clock.after(streamCheckMs, check)
  response.on('close', () => timer.cancel())
}
