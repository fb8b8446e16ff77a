/** One node and its client, which holds watches on keys, prefixes and ranges between its writes. */
import assert from 'node:assert/strict'
import { inLanes, reportReady } from '@settee/bench'
import { connectKv, startKvServer, type KvWatch } from '@settee/kv'
import { valueBytes } from './setup.ts'

const [dir, watchCount] = [process.argv[2]!, Number(process.argv[3])]
const keyCount = 100_000
const value = Buffer.alloc(valueBytes, 'v')
const prefixOf = (at: number): string => `key-${String(at % keyCount).padStart(6, '0')}/`

const server = await startKvServer({ name: 'a', dir, members: { a: '127.0.0.1:0' } })
await server.ready
const kv = await connectKv(`raft://${server.node.address}`, { timeoutMs: 60_000 })
const watches: KvWatch[] = []
await inLanes(
  256,
  (at) => at < watchCount,
  async (at) => {
    const start = `${prefixOf(at)}a`
    const selectors = [{ key: start }, { prefix: start }, { start, end: `${prefixOf(at)}m` }]
    watches[at] = await kv.watch(selectors[at % 3]!)
  },
)

let serial = 0
const put = () => kv.put(`${prefixOf(serial++ * 7919)}x`, value)
reportReady(process.pid, {
  async write(count: number) {
    const before = process.cpuUsage()
    await inLanes(64, (at) => at < count, put)
    const { user, system } = process.cpuUsage(before)
    return { cpuUsPerOp: (user + system) / count }
  },
  /** The watches must have stayed open, and must have had no event. */
  async verify() {
    for (let at = 0; at < watchCount; at += 997) {
      const revision = await kv.put(`${prefixOf(at)}a`, value)
      const first = await watches[at]![Symbol.asyncIterator]().next()
      assert.equal(first.done === true ? undefined : first.value.revision, revision)
    }
    return true
  },
})
