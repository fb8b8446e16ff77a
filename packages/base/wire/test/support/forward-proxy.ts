/** For tests: a forward proxy that sends every request to a loopback port, whatever host it names. */
import { once } from 'node:events'
import { createServer, request as sendRequest } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import type { TestContext } from 'node:test'
import { pipeBody } from '../../src/pipe.ts'

/** @param portOf maps the port that a request names to the local one; 0 refuses a tunnel. */
export async function startProxy(
  t: TestContext,
  portOf: (requestedPort: number) => number,
): Promise<{ readonly address: string; readonly seen: readonly string[] }> {
  const seen: string[] = []
  const server = createServer((request, response) => {
    const { method, url = '', headers } = request
    seen.push(`${method} ${url} ${headers['proxy-authorization'] ?? ''}`.trim())
    const { port, pathname: path } = new URL(url)
    const target = { host: '127.0.0.1', port: portOf(Number(port)), agent: false }
    const upstreamRequest = sendRequest(
      { ...target, method, path, headers },
      (upstreamResponse) => {
        pipeBody(
          upstreamResponse,
          response.writeHead(upstreamResponse.statusCode!, upstreamResponse.headers),
        )
      },
    )
    request.pipe(upstreamRequest.on('error', () => response.destroy()))
    response.on('close', () => upstreamRequest.destroy())
  })
  server.on('connect', ({ url = '', headers }, socket) => {
    seen.push(`CONNECT ${url} ${headers['proxy-authorization'] ?? ''}`.trim())
    const port = portOf(Number(url.split(':').at(-1)))
    t.after(() => socket.destroy())
    if (port === 0) return void socket.on('error', () => {}).end('HTTP/1.1 403 Forbidden\r\n\r\n')
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}
