/** The HTTP server of a fake external service that does not use Settee. It drops some responses. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface FakeService<Entry> extends AsyncDisposable {
  readonly url: string
  /** The service's records, by the id that the caller chose. They are kept in memory only. */
  readonly records: ReadonlyMap<string, Entry>
  readonly lostAnswerCount: number
}

/** One in this many requests is executed, but its connection is closed without a response. */
const lossPeriod = 47

/**
 * @param isCalm if true, no response is dropped.
 *
 * @param handle executes `POST /VERB?id=…` and returns the HTTP status.
 */
export async function openFakeService<Entry>(
  records: ReadonlyMap<string, Entry>,
  isCalm: boolean,
  handle: (
    verb: string,
    id: string,
    fields: URLSearchParams,
    response: ServerResponse,
  ) => number | Promise<number>,
): Promise<FakeService<Entry>> {
  let requestCount = 0
  const server = createServer((request, response) => {
    const [path, query] = request.url!.split('?')
    const fields = new URLSearchParams(query)
    const handled = handle(path!.slice(1), fields.get('id') ?? '', fields, response)
    void Promise.resolve(handled).then((status) => {
      if (!isCalm && ++requestCount % lossPeriod === 0) response.destroy()
      else response.writeHead(status).end()
    })
  })
  // Services in containers need another address than loopback.
  const host = process.env['SHOP_EXTERNAL_HOST'] ?? '127.0.0.1'
  await once(server.listen(0, host), 'listening')
  return {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    records,
    get lostAnswerCount() {
      return Math.floor(requestCount / lossPeriod)
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
}
