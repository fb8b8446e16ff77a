/** Starts `settee server`, and each SDK's program in its own `settee runtime run`. */
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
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

export async function startPeer(stack: AsyncDisposableStack, url: string, sdk: Sdk): Promise<Peer> {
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
  ]
  // The program inherits the runtime's stdin and stdout, and the runtime reads the secret.
  const words = ['INTEROP_SECRET_password=sésame', process.execPath, ...settee, 'runtime', 'run']
  const logFile = join(here, '../../target/runtime/logs', `${appId}.log`)
  const program = await startProgram('env', [...words, ...flags, '--', ...command], logFile)
  stack.defer(() => program.stop())
  const peer: Peer = {
    ...sdk,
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
