/** The response of `node:http` to a request that has joined the caller's global transaction. */
import type { ServerResponse } from 'node:http'
import { reportHeader } from '@settee/kit/internal'
import type { JoinedRequest } from './request-context.ts'

/**
 * Holds the end of the response back until the caller may go on, and adds the report for the caller.
 *
 * @param onFailure must replace a successful response, which has not been ended.
 */
export function holdResponse(
  response: ServerResponse,
  request: Pick<JoinedRequest, 'settle' | 'report'>,
  onFailure: (error: unknown) => void,
): void {
  const writeHead = response.writeHead.bind(response)
  const end = response.end.bind(response)
  response.writeHead = ((...args: Parameters<typeof writeHead>) => {
    // A successful response may be a stream whose handler goes on.
    if (args[0] >= 400) void request.settle(args[0])
    if (!response.headersSent) response.setHeader(reportHeader, request.report())
    return writeHead(...args)
  }) as typeof writeHead
  response.end = ((...args: Parameters<typeof end>) => {
    const settling = request.settle(response.statusCode)
    if (settling === undefined) return end(...args)
    settling.then(() => end(...args)).catch(onFailure)
    return response
  }) as typeof end
}
