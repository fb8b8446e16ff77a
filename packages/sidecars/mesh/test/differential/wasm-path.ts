/** A sidecar with proxy-wasm filters that change nothing. Load it with `await import()`. */
import type { TestContext } from 'node:test'
import { into, result } from '@settee/test-support/wasm-filter'
import { describe, must } from '../support/wasm.ts'
import { createListenerPath, type Path } from './paths.ts'

const rewriteMap = (type: number): string =>
  `${must(`get_header_map_pairs #${type} ${into}`)} ${must(`set_header_map_pairs #${type} ${result}`)} #0`
const rewriteBody = (type: number): string =>
  `${must(`get_buffer_bytes #${type} #0 #-1 ${into}`)} ${must(`set_buffer_bytes #${type} #0 #-1 ${result}`)} #0`

/** It reads every part of both messages, and writes it back. */
const rewriting = {
  configure: '(drop (memory.grow #30)) #1',
  request_headers: rewriteMap(0),
  request_body: rewriteBody(0),
  request_trailers: rewriteMap(1),
  response_headers: rewriteMap(2),
  response_body: rewriteBody(1),
  response_trailers: rewriteMap(3),
}
const passing = { request_body: '#0', response_body: '#0' }

export function createFilterPaths(t: TestContext): Path[] {
  const protocols = ['http1' as const, 'http2' as const]
  const listenerOf = (requestHeadersOnly: boolean) =>
    describe(t, requestHeadersOnly ? rewriting : [rewriting, passing], 0, {
      protocols,
      requestHeadersOnly,
    }).listener
  return [
    createListenerPath('two WebAssembly filters', listenerOf(false)),
    createListenerPath('a WebAssembly filter for request headers', listenerOf(true)),
  ]
}
