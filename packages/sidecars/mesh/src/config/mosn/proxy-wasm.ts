/** Translates MOSN's stream filter `proxywasm`. */
import { advise, type Field } from '../field.ts'
import { wasmFilterDefaults, type FilterConfig } from '../model.ts'
import type { Translation } from './translation.ts'

export function translateWasmFilter(config: Field, mosn: Translation): FilterConfig[] {
  const plugin = findPlugin(config, mosn)
  if (plugin === undefined) return []
  mosn.ignore(plugin, 'instance_num')
  mosn.skip(config, 'root_context_id')
  const vm = plugin.get('vm_config')
  const text = (key: string): string => vm.get(key).text('')
  if (text('path') === '') {
    mosn.reject(vm, 'needs a path')
    return []
  }
  mosn.differ(
    'a proxywasm filter runs once in each thread, buffers at most 1 MiB of a body, and cannot make HTTP calls',
  )
  // Each other key whose value is a text is a setting of the module.
  const settings = Object.entries(config.value as object).filter(
    (entry): entry is [string, string] =>
      typeof entry[1] === 'string' && entry[0] !== 'from_wasm_plugin',
  )
  mosn.skip(config, ...settings.map(([key]) => key))
  const wasm = {
    ...wasmFilterDefaults,
    configuration: encodeMap(settings),
    vmConfiguration: encodeMap([
      ['Engine', text('engine')],
      ['Path', text('path')],
      ['Url', text('url')],
      ['Md5', text('md5')],
      ['Cpu', text('cpu') || '0'],
      ['Mem', text('mem') || '0'],
    ]),
    configurationEncoding: 'base64',
    md5: text('md5') || undefined,
  } as const
  return [{ module: mosn.files.module(vm.get('path')), wasm }]
}

/** Returns the mapping that has the filter's `vm_config`. */
function findPlugin(config: Field, mosn: Translation): Field | undefined {
  const name = config.get('from_wasm_plugin')
  if (name.text('') === '') return config
  mosn.skip(config, 'vm_config', 'instance_num')
  const plugins = mosn.root.get('wasm_global_plugins').list()
  const names = plugins.map((one) => one.get('plugin_name').text(''))
  const plugin = plugins[names.lastIndexOf(name.text())]
  if (plugin === undefined) mosn.reject(name, `names no plugin; ${advise(name.text(), names)}`)
  return plugin
}

/**
 * Returns, in base64, the bytes in which MOSN gives a module its settings: the number of pairs, all
 * lengths, and all texts. MOSN ends each text with the digit zero, and not with NUL.
 */
function encodeMap(pairs: readonly (readonly [string, string])[]): string {
  if (pairs.length === 0) return ''
  const texts = pairs.flat()
  const head = Buffer.alloc(4 + 4 * texts.length)
  head.writeUInt32LE(pairs.length)
  for (const [at, text] of texts.entries()) head.writeUInt32LE(Buffer.byteLength(text), 4 + 4 * at)
  return Buffer.concat([head, ...texts.map((text) => Buffer.from(`${text}0`))]).toString('base64')
}
