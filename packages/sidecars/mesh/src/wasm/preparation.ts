/** Loads a proxy-wasm filter, and refuses it on a listener whose requests would bypass it. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { messageOf } from '@settee/kit/internal'
import { loadModule, webAssembly } from '@settee/wasm/internal'
import type { FilterConfig, ListenerConfig } from '../config/model.ts'
import { badConfig } from '../errors.ts'
import type { ListenerState } from '../proxy/listener-state.ts'
import type { Reuse } from '../proxy/reuse.ts'
import type { Runtime } from '../proxy/runtime.ts'
import { laterCallbacks, WasmFilter } from './filter.ts'
import { FilteredHttp1Exchange } from './http1-exchange.ts'

/** Returns the classes for the HTTP requests of a listener with proxy-wasm filters. */
export async function loadExchangeClasses({
  protocols,
}: ListenerConfig): Promise<Pick<ListenerState, 'http1Exchange' | 'http2Exchange'>> {
  const http2 = protocols.includes('http2') ? await import('./http2-exchange.ts') : undefined
  return { http1Exchange: FilteredHttp1Exchange, http2Exchange: http2?.FilteredHttp2Exchange }
}

export async function prepareWasmFilter(
  entry: FilterConfig,
  listener: ListenerConfig,
  runtime: Runtime,
  reuse: Reuse,
): Promise<WasmFilter> {
  const config = entry.wasm!
  const subject = `the filter ${entry.module} of the listener "${listener.name}"`
  const refuse = (problem: string) => badConfig(`${subject} cannot be used: ${problem}`)
  // Shared data and metrics belong to the name, so a second entry for one file gets a number.
  const file = basename(entry.module)
  const rank = listener.filters.filter(({ module }) => basename(module) === file).indexOf(entry)
  const name = `${listener.name}/${file}${rank === 0 ? '' : `#${rank + 1}`}`
  let bytes: Buffer
  try {
    bytes = readFileSync(entry.module)
  } catch (error) {
    throw refuse(messageOf(error))
  }
  if (config.md5 !== undefined && hash('md5', bytes) !== config.md5)
    throw refuse(`its MD5 checksum is not ${config.md5}`)
  const filter = await reuse(subject, [name, config, hash('sha256', bytes)], async () => {
    const module = await loadModule(bytes, {
      name,
      maxMemoryBytes: config.maxMemoryBytes,
      exportsGlobals: true,
    })
    const wanted = [
      'proxy_on_request_headers',
      ...(config.requestHeadersOnly ? [] : laterCallbacks),
    ]
    if (webAssembly.Module.exports(module).some((one) => wanted.includes(one.name)))
      return new WasmFilter(module, name, config, runtime)
    throw new Error(`it exports no callback that the sidecar would call: ${wanted.join(', ')}`)
  })
  if (listener.protocols.includes('tcp'))
    throw refuse(
      'the listener serves plain TCP, which has no requests; remove "tcp" from protocols',
    )
  if (filter.seesAll && listener.protocols.some((one) => one !== 'http1' && one !== 'http2'))
    throw refuse(
      'it has callbacks for bodies or responses, which run only in HTTP and gRPC. Give the listener ' +
        '"protocols: [http, grpc]", or give the filter "requestHeadersOnly: true" if it needs no others',
    )
  return filter
}
