/** An executor of XXL-Job that accepts each run and ends it only when the test says so. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { credentials } from './shop.ts'

export interface Executor extends AsyncDisposable {
  /** The `logId` of each run that it was sent. */
  readonly runs: readonly number[]
  register(adminUrl: string): Promise<void>
  reportSuccess(adminUrl: string, logId: number): Promise<void>
}

export async function startExecutor(port: number): Promise<Executor> {
  const runs: number[] = []
  const server = createServer(async (request, response) => {
    const body = (await json(request).catch(() => ({}))) as { logId: number }
    if (request.url === '/run') runs.push(body.logId)
    // The code 500 tells the scheduler that the job is still running.
    response.end(JSON.stringify({ code: request.url === '/idleBeat' ? 500 : 200 }))
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const registration = {
    registryGroup: 'EXECUTOR',
    registryKey: 'reports',
    registryValue: `http://127.0.0.1:${port}/`,
  }
  return {
    runs,
    register: (adminUrl) => callAdmin(adminUrl, 'registry', registration),
    reportSuccess: (adminUrl, logId) =>
      callAdmin(adminUrl, 'callback', [{ logId, handleCode: 200 }]),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await server[Symbol.asyncDispose]()
    },
  }
}

async function callAdmin(adminUrl: string, operation: string, body: object): Promise<void> {
  const response = await fetch(new URL(`/api/${operation}`, adminUrl), {
    method: 'POST',
    headers: { 'XXL-JOB-ACCESS-TOKEN': credentials.executorToken },
    body: JSON.stringify(body),
  })
  const { code, msg } = (await response.json()) as { code: number; msg: string }
  if (code !== 200) throw new Error(`the scheduler refused "${operation}": ${msg}`)
}
