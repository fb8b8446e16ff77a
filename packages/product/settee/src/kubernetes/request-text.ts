/** One HTTPS request without a body, to the API server or to a node. */
import type { IncomingMessage } from 'node:http'
import { request, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'

const requestTimeoutMs = 20_000

export interface TextResponse {
  readonly status: number
  readonly body: string
}

/** Rejects with the error of the socket, whose `code` tells a closed port from a slow server. */
export async function requestText(options: RequestOptions, token: string): Promise<TextResponse> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { authorization: `Bearer ${token}` }
    const signal = AbortSignal.timeout(requestTimeoutMs)
    request({ ...options, headers, signal, agent: false }, resolve)
      .on('error', reject)
      .end()
  })
  return { status: response.statusCode!, body: await text(response) }
}
