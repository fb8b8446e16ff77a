import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadModule } from '../load.ts'
import { decodePairs, encodePairs, HeaderList, HostContext, startInstance } from './index.ts'

const { assemble } = await import('@settee/test-support/assemble')
const { assembleFilter, into, result } = await import('@settee/test-support/wasm-filter')

function start(bytes: Uint8Array) {
  const logs: string[] = []
  const instance = startInstance(new WebAssembly.Module(new Uint8Array(bytes)), {
    subject: 'the filter "a"',
    configuration: 'text',
    maxBufferBytes: 4,
    log: (level, message) => logs.push(`${level} ${message}`),
  })
  const context = new HostContext()
  context.headers[0] = new HeaderList([['Tenant', 'east']])
  context.buffers[0] = Buffer.from('abc')
  instance.open(context)
  return { logs, context, run: () => instance.call(context, 'proxy_on_run') }
}

test('a host call refuses bad pointers, headers and sizes with a status, and changes nothing', () => {
  for (const [call, status] of [
    ['$log #2 #131071 #2', 6],
    ['$log #2 #-1 #2', 6],
    ['$log #2 #8 #-1', 6],
    [`$get_header_map_value #0 'tenant' #131070 #4`, 6],
    [`$get_header_map_value #0 'absent' ${into}`, 1],
    [`$replace_header_map_value #0 'tenant' 'a\r\nb: c'`, 2],
    [`$replace_header_map_value #2 'tenant' 'a'`, 2],
    [`$set_header_map_pairs #0 'zzzzzzzz'`, 2],
    [`$set_buffer_bytes #0 #3 #0 'de'`, 2],
    ['$send_local_response #99 #0 #0 #0 #0 #0 #0 #-1', 2],
    ['$fd_write #1 #-8 #1 #0', 21],
    ['$fd_write #3 #0 #0 #0', 8],
    ['$sock_accept #3 #0 #0', 52],
  ] as const) {
    const { run, context } = start(assembleFilter({ run: `(call ${call})` }))
    assert.equal(run(), status, call)
    assert.deepEqual(context.headers[0]!.pairs(), [['tenant', 'east']])
    assert.deepEqual([String(context.buffers[0]), context.localResponse], ['abc', undefined])
  }
})

test('a missing header is empty in ABI 0.1.0', () => {
  const run = `(call $get_header_map_value #0 'absent' ${into})`
  assert.equal(start(assembleFilter({ run }, '0_1_0')).run(), 0)
})

test('a host call that is not implemented is logged once', () => {
  const { run, logs } = start(assembleFilter({ run: '(call $register_shared_queue #0 #0 #0)' }))
  assert.deepEqual([run(), run(), logs.length], [12, 12, 1])
  assert.match(logs[0]!, /proxy_register_shared_queue/)
})

test('the module reads its configuration, and writes to memory that has grown', () => {
  const configure = `(drop (call $get_buffer_bytes #7 #1 #-1 ${into})) (drop (call $log #3 ${result})) #1`
  const grow = `(drop (memory.grow #1)) (call $get_header_map_value #0 'TENANT' #140000 #4)`
  const { run, logs } = start(assembleFilter({ configure, run: grow }))
  assert.deepEqual([logs, run()], [['warn ext'], 0])
})

test('an instance that has trapped runs nothing more', () => {
  const { run, logs } = start(assembleFilter({ run: `(call $log #2 'ran') unreachable` }))
  const expected = { code: 'SETTEE_WASM_TRAPPED', message: /"a" has trapped in proxy_on_run/ }
  assert.throws(run, expected)
  assert.throws(run, expected)
  assert.deepEqual(logs, ['info ran'])
})

test('a trap is undone: the memory and the globals are as before, and no host call is repeated', async () => {
  const increment = '(global.set $count (i32.add (global.get $count) #1))'
  const address = '(i32.add #8192 (i32.rem_u (global.get $count) #9000))'
  const bytes = assembleFilter({
    run: `${increment} (drop (call $random_get ${address} #4)) (drop (memory.grow (local.get 0)))
      (drop (call $get_buffer_bytes #0 #0 #-1 ${into})) (drop (call $log #2 'ran'))
      (if (local.get 1) (then unreachable)) (global.get $count)`,
  })
  const module = await loadModule(bytes, {
    name: 'a',
    maxMemoryBytes: 2 ** 20,
    exportsGlobals: true,
  })
  let logCount = 0
  const instance = startInstance(module, { subject: 'a', undoesTraps: true, log: () => logCount++ })
  const context = new HostContext()
  const run = (pageCount = 0, traps = 0) => {
    context.buffers[0] = Buffer.alloc(traps ? 60_000 : 100 + (logCount % 7) * 5000, logCount)
    return instance.call(context, 'proxy_on_run', pageCount, traps)
  }
  const readMemory = () => instance.memory.readBytes(0, instance.memory.sizeBytes)
  let count = 0
  // The longer series exceed the record, so that the state is copied in between.
  for (const length of [0, 1, 3, 0, 50, 17, 18, 19]) {
    for (let index = 0; index < length; index++) assert.equal(run(Number(index === 2)), ++count)
    const [before, logsBefore] = [readMemory(), logCount]
    assert.throws(() => run(1, 1), { code: 'SETTEE_WASM_TRAPPED' })
    assert.ok(readMemory().equals(before))
    assert.deepEqual([instance.failure, logCount], [undefined, logsBefore + 1])
  }
  assert.equal(run(), count + 1)
})

test('a module that cannot be a filter is refused with the reason', () => {
  const unknown = '(module (import "env" "open" (func)) (func (export "proxy_abi_version_0_2_0")))'
  assert.throws(() => start(assemble('(module)')), /exports no proxy_abi_version/)
  assert.throws(() => start(assemble(unknown)), /imports the function "env.open"/)
  assert.throws(() => start(assembleFilter({ configure: '#0' })), /rejected its configuration/)
})

test('a header map keeps all bytes, and a truncated one is refused', () => {
  const pairs = [['a', '\xff'] as const, ['a', ''] as const]
  const bytes = encodePairs(pairs)
  assert.deepEqual(decodePairs(bytes), pairs)
  assert.throws(() => decodePairs(bytes.subarray(0, -1)), /truncated/)
})
