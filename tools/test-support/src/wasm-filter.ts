/** Builds small proxy-wasm filters from WAT. A text in single quotes becomes its address and size. */
import { assemble } from './assemble.ts'

/** By name without `proxy_`, the number of parameters. */
const hostCalls = {
  log: 3,
  get_header_map_value: 5,
  replace_header_map_value: 5,
  remove_header_map_value: 3,
  set_header_map_pairs: 3,
  get_buffer_bytes: 5,
  set_buffer_bytes: 5,
  send_local_response: 8,
  add_header_map_value: 5,
  get_header_map_pairs: 3,
  get_property: 4,
  set_property: 4,
  set_effective_context: 1,
  continue_stream: 1,
  set_tick_period_milliseconds: 1,
  define_metric: 4,
  register_shared_queue: 3,
  enqueue_shared_queue: 3,
  dequeue_shared_queue: 3,
  http_call: 10,
  grpc_call: 12,
}

/** The address and size that a host call has stored at `into`. */
export const result = '(i32.load (i32.const 0)) (i32.load (i32.const 4))'
export const into = '#0 #4'

/**
 * @param callbacks by name without `proxy_on_`, a body that leaves the return value. `#7` is a
 * constant, `$last` is the third parameter, and `$count` is a global.
 */
export function assembleFilter(callbacks: Record<string, string>, abi = '0_2_1'): Uint8Array {
  const data: string[] = []
  let address = 64
  const place = (_: string, text: string): string => {
    const bytes = Buffer.from(text)
    data.push(`(data (i32.const ${address}) "${bytes.toString('hex').replaceAll(/../g, '\\$&')}")`)
    address += bytes.length
    return `#${address - bytes.length} #${bytes.length}`
  }
  const declare = (from: string, name: string, count: number, id = name): string =>
    `(import "${from}" "${name}" (func $${id} (param${' i32'.repeat(count)}) (result i32)))`
  const functions = Object.entries(callbacks).map(
    ([name, body]) => `(func (export "proxy_on_${name}") (param i32 i32) (param $last i32)
      (result i32) ${body.replaceAll(/'([^']*)'/g, place).replaceAll(/#(-?\d+)/g, '(i32.const $1)')})`,
  )
  return assemble(`(module
    ${Object.entries(hostCalls)
      .map(([name, count]) => declare('env', `proxy_${name}`, count, name))
      .join('\n')}
    ${declare('wasi_unstable', 'fd_write', 4)}
    ${declare('wasi_snapshot_preview1', 'sock_accept', 3)}
    ${declare('wasi_snapshot_preview1', 'random_get', 2)}
    (import "env" "proxy_record_metric" (func $record_metric (param i32 i64) (result i32)))
    (global $count (mut i32) (i32.const 0))
    (memory (export "memory") 2)
    (func (export "proxy_abi_version_${abi}"))
    (func (export "malloc") (param i32) (result i32) (i32.const 4096))
    ${functions.join('\n')} ${data.join('\n')})`)
}
