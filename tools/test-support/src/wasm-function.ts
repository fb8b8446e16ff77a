/** A function for tests. The first byte of the request's body selects what it does with the rest. */
import { assemble } from './assemble.ts'

/** `$rest` and `$size` describe the body after its first byte. */
const commands: Record<string, string> = {
  /** Echoes. */
  e: '(call $append (local.get $rest) (local.get $size))',
  /** Responds with the number of calls that the instance has handled, as one digit. */
  c: `(i32.store8 (i32.const 16) (i32.add (global.get $calls) (i32.const 48)))
      (call $append (i32.const 16) (i32.const 1))`,
  /** Responds with its version. */
  v: '(call $append (i32.const 200) (i32.const 2))',
  /** Responds with the request's headers. */
  H: `(call $forward (call $get_pairs (i32.const 0) (i32.const 0) (i32.const 4))) (return)`,
  /** Sends a local response with the status 418. */
  L: `(drop (call $send_local (i32.const 418) (i32.const 0) (i32.const 0) (local.get $rest)
        (local.get $size) (i32.const 0) (i32.const 0) (i32.const -1))) (return (i32.const 1))`,
  l: `(drop (call $log (i32.const 2) (local.get $rest) (local.get $size))) (loop $again (br $again))`,
  h: `(loop $again (br_if $again (i32.ne (memory.grow (i32.const 1)) (i32.const -1)))) (unreachable)`,
  t: '(unreachable)',
  s: '(call $recurse)',
  p: '(return (i32.const 1))',
  /** Appends twice, and ignores the status. */
  b: '(call $append (local.get $rest) (local.get $size)) (call $append (i32.const 0) (i32.const 60000))',
  /** Logs 1000 times. */
  g: `(loop $again (drop (call $log (i32.const 2) (local.get $rest) (local.get $size)))
        (br_if $again (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 1000))))`,
  /** Responds with the number of variables, and the errors of looking for files and sockets. */
  w: `(i32.store (i32.const 16) (i32.const -1)) (drop (call $environ (i32.const 16) (i32.const 24)))
      (i32.store8 (i32.const 17) (call $prestat (i32.const 3) (i32.const 24)))
      (i32.store8 (i32.const 18) (call $unlink (i32.const 3) (local.get $rest) (local.get $size)))
      (i32.store8 (i32.const 19) (call $accept (i32.const 3) (i32.const 0) (i32.const 24)))
      (call $append (i32.const 16) (i32.const 4))`,
  /** Invokes the id in the next four bytes, with the rest. */
  i: `(return (call $forward (call $invoke (local.get $rest) (i32.const 4) (i32.const 0) (i32.const 0)
        (i32.add (local.get $rest) (i32.const 4)) (i32.sub (local.get $size) (i32.const 4))
        (i32.const 0) (i32.const 4))))`,
  /** Reads a key of `statestore`. */
  k: `(return (call $forward (call $get_state (i32.const 100) (i32.const 10) (local.get $rest)
        (local.get $size) (i32.const 0) (i32.const 4))))`,
  /** Reads the key "" of `statestore`, and then goes on with the rest as its body. */
  K: `(drop (call $get_state (i32.const 100) (i32.const 10) (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 4)))
      (return (call $run (local.get $rest) (local.get $size)))`,
  /** Calls a foreign function; see `foreignCall`. After a failure it responds with `last_error`. */
  f: `(local.set $n (i32.load8_u (local.get $rest)))
      (if (call $forward (call $foreign (i32.add (local.get $rest) (i32.const 1)) (local.get $n)
          (i32.add (i32.add (local.get $rest) (i32.const 1)) (local.get $n))
          (i32.sub (i32.sub (local.get $size) (i32.const 1)) (local.get $n)) (i32.const 0) (i32.const 4)))
        (then (drop (call $forward (call $foreign (i32.const 120) (i32.const 10) (i32.const 0)
          (i32.const 0) (i32.const 0) (i32.const 4))))))`,
}

const imports = [
  ['env', 'proxy_get_buffer_bytes', '$get_buffer', 5],
  ['env', 'proxy_set_buffer_bytes', '$set_buffer', 5],
  ['env', 'proxy_get_header_map_pairs', '$get_pairs', 3],
  ['env', 'proxy_send_local_response', '$send_local', 8],
  ['env', 'proxy_log', '$log', 3],
  ['env', 'proxy_invoke_service', '$invoke', 8],
  ['env', 'proxy_get_state', '$get_state', 6],
  ['env', 'proxy_call_foreign_function', '$foreign', 6],
  ['wasi_snapshot_preview1', 'environ_sizes_get', '$environ', 2],
  ['wasi_snapshot_preview1', 'fd_prestat_get', '$prestat', 2],
  ['wasi_snapshot_preview1', 'path_unlink_file', '$unlink', 3],
  ['wasi_snapshot_preview1', 'sock_accept', '$accept', 3],
] as const

/** @param options `version` has two characters, and `start` is the body of `_start`. */
export function functionModule({ id = '', version = 'v1', start = '' } = {}): Uint8Array {
  const getId = `(func (export "proxy_get_id") (drop (call $set_buffer
    (i32.const 8) (i32.const 0) (i32.const ${id.length}) (i32.const 300) (i32.const ${id.length}))))`
  return assemble(`(module
    ${imports.map(([from, name, alias, count]) => `(import "${from}" "${name}" (func ${alias} (param ${'i32 '.repeat(count)}) (result i32)))`).join('\n')}
    (memory (export "memory") 2)
    (data (i32.const 100) "statestore") (data (i32.const 120) "last_error")
    (data (i32.const 200) "${version}") (data (i32.const 300) "${id}")
    (global $free (mut i32) (i32.const 1024))
    (global $calls (mut i32) (i32.const 0))
    (func (export "proxy_abi_version_0_2_0"))
    (func (export "_start") ${start})
    ${id === '' ? '' : getId}
    (func (export "malloc") (param $size i32) (result i32)
      (global.get $free) (global.set $free (i32.add (global.get $free) (local.get $size))))
    (func $recurse (call $recurse))
    (func $append (param i32 i32) (drop (call $set_buffer
      (i32.const 1) (i32.const 0x7fffffff) (i32.const 0) (local.get 0) (local.get 1))))
    ;; Appends the result of a host call, or returns the action "pause" if the call has failed.
    (func $forward (param $status i32) (result i32)
      (if (local.get $status) (then (return (i32.const 1))))
      (call $append (i32.load (i32.const 0)) (i32.load (i32.const 4))) (i32.const 0))
    (func $run (param $body i32) (param $size i32) (result i32) (local $rest i32) (local $n i32)
      (local.set $rest (i32.add (local.get $body) (i32.const 1)))
      (local.set $size (i32.sub (local.get $size) (i32.const 1)))
      ${Object.entries(commands)
        .map(
          ([key, code]) =>
            `(if (i32.eq (i32.load8_u (local.get $body)) (i32.const ${key.codePointAt(0)})) (then ${code}))`,
        )
        .join('\n')}
      (i32.const 0))
    (func (export "proxy_on_request_body") (param i32 i32 i32) (result i32)
      (global.set $free (i32.const 1024))
      (global.set $calls (i32.add (global.get $calls) (i32.const 1)))
      (drop (call $get_buffer (i32.const 0) (i32.const 0) (local.get 1) (i32.const 0) (i32.const 4)))
      (call $run (i32.load (i32.const 0)) (i32.load (i32.const 4)))))`)
}

/** Returns the body that makes the function call `name` with `argument`. */
export function foreignCall(name: string, argument: string): string {
  return `f${String.fromCodePoint(name.length)}${name}${argument}`
}
