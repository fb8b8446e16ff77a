/** Starts `settee server`, and each SDK's program in its own `settee runtime run`. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { isDeepStrictEqual, promisify } from 'node:util'
import { freePort } from '@settee/databases/free-port'
import { startProgram, type Json } from '@settee/interop/java'
import { eventually } from '@settee/interop/report'
import { startServer } from '@settee/interop/server'
import type { Delivery, Request } from './operations.ts'
import type { Sdk } from './sdks.ts'

const here = import.meta.dirname
export const settee = [
  '--conditions=@settee/source',
  join(here, '../../../packages/product/settee/bin/settee.js'),
]

export interface Peer extends Sdk {
  /** The bodies of the requests that its binding `mail` has sent. */
  readonly mails: readonly string[]
  /** Executes an operation with the SDK. No value is returned as an empty string. */
  run<Result = Json>(operation: string, request?: Request): Promise<Result>
  hasReceived(kind: string, data: Json): Promise<boolean>
  waitFor(kind: string, data: Json): Promise<void>
  /** Changes a setting of the application, as an operator does. */
  configure(key: string, value: string): Promise<void>
}

export function createFolder(stack: AsyncDisposableStack): string {
  return stack.use(mkdtempDisposableSync(join(tmpdir(), 'settee-runtime-'))).path
}

/** Returns its URL. */
export async function startControlPlane(stack: AsyncDisposableStack): Promise<string> {
  const httpPort = await freePort()
  const url = `http://127.0.0.1:${httpPort}`
  const ports = ['tx', 'registry', 'observe', 'cluster'].map((name) => `--${name}.port=0`)
  const words = [
    ...settee,
    'server',
    `--data=${createFolder(stack)}`,
    `--http.port=${httpPort}`,
    ...ports,
  ]
  await startServer(stack, `${url}/ready`, process.execPath, words)
  return url
}

/** Starts the server of the binding `mail`, and returns its URL. */
async function startMailServer(stack: AsyncDisposableStack, mails: string[]): Promise<string> {
  const server = createServer(async (request, response) => {
    mails.push(await text(request))
    response.end('{}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

export async function startPeer(
  stack: AsyncDisposableStack,
  url: string,
  sdk: Sdk,
  moreFlags: readonly string[] = [],
): Promise<Peer> {
  const mails: string[] = []
  const mailUrl = `INTEROP_MAIL_URL=${await startMailServer(stack, mails)}`
  const { appId, appProtocol, command } = sdk
  const flags = [
    `--url=${url}`,
    `--app-id=${appId}`,
    `--app-port=${await freePort()}`,
    `--app-protocol=${appProtocol}`,
    `--resources-path=${join(here, 'resources.yaml')}`,
    `--config.copy-dir=${createFolder(stack)}`,
    // On a busy machine, the called runtime may register much later than its caller.
    '--rpc.connect-wait=30s',
    ...moreFlags,
  ]
  // The program inherits the runtime's stdin and stdout, and the runtime reads the secret.
  const words = [
    mailUrl,
    'INTEROP_SECRET_password=sésame',
    process.execPath,
    ...settee,
    'runtime',
    'run',
  ]
  const logFile = join(here, '../../target/runtime/logs', `${appId}.log`)
  const program = await startProgram('env', [...words, ...flags, '--', ...command], logFile)
  stack.defer(() => program.stop())
  const peer: Peer = {
    ...sdk,
    mails,
    run: async (operation, request) =>
      (await program.request(operation, { ...request }))['value'] as never,
    hasReceived: async (kind, data) =>
      (await peer.run<Delivery[]>('received')).some((one) =>
        isDeepStrictEqual(one, { kind, data }),
      ),
    waitFor: (kind, data) =>
      eventually(`${appId} receives the ${kind} ${JSON.stringify(data)}`, () =>
        peer.hasReceived(kind, data),
      ),
    async configure(key, value) {
      const change = ['config', 'set', appId, `${key}=${value}`, '--undeclared', `--url=${url}`]
      await promisify(execFile)(process.execPath, [...settee, ...change])
    },
  }
  return peer
}
