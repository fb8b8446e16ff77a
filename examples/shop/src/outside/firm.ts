/** The HTTP port of a firm that knows nothing of Settee, behind a network that loses answers. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface Firm<Entry> extends AsyncDisposable {
  readonly url: string
  /** By the id that the customer has chosen; in memory, for as long as the shop runs. */
  readonly books: ReadonlyMap<string, Entry>
  readonly lostAnswerCount: number
}

/** Of so many requests one is carried out, and its connection cut. */
const lossPeriod = 47

/**
 * @param isCalm whether every answer arrives.
 * @param handle carries out `POST /VERB?id=…`, and gives the status.
 */
export async function openFirm<Entry>(
  books: ReadonlyMap<string, Entry>,
  isCalm: boolean,
  handle: (verb: string, id: string, fields: URLSearchParams) => number,
): Promise<Firm<Entry>> {
  let requestCount = 0
  const server = createServer((request, response) => {
    const [path, query] = request.url!.split('?')
    const fields = new URLSearchParams(query)
    const status = handle(path!.slice(1), fields.get('id') ?? '', fields)
    if (!isCalm && ++requestCount % lossPeriod === 0) response.destroy()
    else response.writeHead(status).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    books,
    get lostAnswerCount() {
      return Math.floor(requestCount / lossPeriod)
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
}
