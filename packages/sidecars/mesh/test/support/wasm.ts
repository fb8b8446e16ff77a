/** Sidecars with proxy-wasm filters that are written in WAT. Load it with `await import()`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { createManualClock } from '@settee/kit'
import { assembleFilter, into } from '@settee/test-support/wasm-filter'
import { wasmFilterDefaults, type Protocol, type WasmFilterConfig } from '../../src/config/model.ts'
import { createFolder } from './config-folder.ts'
import { dial, startManualServer } from './http1.ts'
import { dialHttp2, startManualHttp2 } from './http2.ts'
import { startSidecar, type TestConfig } from './sidecar.ts'

/** By name without `proxy_on_`, as for `assembleFilter`. */
export type Callbacks = Record<string, string>

export const refuse = `(drop (call $send_local_response #401 #0 #0 'no token' #0 #0 #-1))`
export const hasToken = `(i32.eqz (call $get_header_map_value #0 'token' ${into}))`
/** Pauses a body until its end. */
export const buffer = '(i32.eqz (local.get $last))'

/** Makes a host call, and traps unless it succeeds, as the SDKs do. */
export const must = (call: string): string => `(if (call $${call}) (then unreachable))`

/** @param callbacks of one filter, or of each filter in a chain. */
export function describe(
  t: TestContext,
  callbacks: Callbacks | Callbacks[],
  port: number,
  { protocols = ['http1'], ...wasm }: Partial<WasmFilterConfig> & { protocols?: Protocol[] } = {},
): TestConfig {
  const filters = [callbacks].flat().map((one) => {
    const module = join(createFolder(t).dir, 'f.wasm')
    writeFileSync(module, assembleFilter(one))
    return { module, wasm: { ...wasmFilterDefaults, maxBodyBytes: 1024, ...wasm } }
  })
  return { upstreams: { shop: [port] }, listener: { protocols, filters } }
}

/** A sidecar with a manual clock, in front of an HTTP/1.1 server that the test drives. */
export async function start(
  t: TestContext,
  callbacks: Callbacks | Callbacks[],
  options: Parameters<typeof startSidecar>[2] = {},
  wasm: Partial<WasmFilterConfig> = {},
) {
  const [server, clock] = [await startManualServer(t), createManualClock()]
  const config = describe(t, callbacks, server.port, wasm)
  const { sidecar, port } = await startSidecar(t, config, { clock, ...options })
  const send = (data: string) => dial(t, port, data)
  /** Returns the next connection, and the head that has arrived on it. */
  const accept = async () => {
    const peer = await server.accept()
    return Object.assign(peer, { head: await peer.read() })
  }
  return { server, clock, sidecar, port, config, send, accept, runtime: sidecar.proxy.runtime }
}

export async function startHttp2(
  t: TestContext,
  callbacks: Callbacks | Callbacks[],
  wasm: Partial<WasmFilterConfig> = {},
) {
  const server = await startManualHttp2(t)
  const config = describe(t, callbacks, server.port, { ...wasm, protocols: ['http2'] })
  const { sidecar, port } = await startSidecar(t, config)
  return { server, sidecar, ...dialHttp2(t, port) }
}
