/** Reads the filters of a listener. */
import { isFields, resolveLiterals } from '@settee/kit/internal'
import { advise, type Field } from './field.ts'
import type { Files } from './files.ts'
import { wasmFilterDefaults as defaults, type FilterConfig, type UpstreamConfig } from './model.ts'

const wasmKeys = Object.keys(defaults) as Exclude<
  keyof typeof defaults,
  'configurationEncoding' | 'md5'
>[]

/** The short form is only the path. */
export function readFilter(
  field: Field,
  files: Files,
  upstreams: readonly UpstreamConfig[],
): FilterConfig {
  const path = isFields(field.value) ? field.get('module') : field
  if (!path.nonEmptyText().endsWith('.wasm')) {
    if (path === field) return { module: files.module(field) }
    const { options } = field.keys(['module', 'options'])
    return { module: files.module(path), options: resolveLiterals(options.value) }
  }
  if (path === field) return { module: files.module(field), wasm: defaults }
  const keys = field.keys(['module', ...wasmKeys])
  const names = upstreams.map(({ name }) => name)
  const wasm = {
    configuration: keys.configuration.text(''),
    vmConfiguration: keys.vmConfiguration.text(''),
    rootId: keys.rootId.text(''),
    requestHeadersOnly: keys.requestHeadersOnly.boolean(false),
    pathAsSent: keys.pathAsSent.boolean(false),
    maxMemoryBytes: keys.maxMemoryBytes.sizeBytes(2 ** 16, 2 ** 31, defaults.maxMemoryBytes),
    maxBodyBytes: keys.maxBodyBytes.sizeBytes(1024, 2 ** 30, defaults.maxBodyBytes),
    upstreams: keys.upstreams.list().map((one) => {
      if (names.includes(one.text())) return one.text()
      return one.refuse(`names no upstream; ${advise(one.text(), names)}`)
    }),
  }
  return { module: files.module(path), wasm }
}
