import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { Blocks } from './blocks.ts'
import { encodeSnowflake, encodeUuid, endTick, stepUuid, tickAt } from './layouts.ts'

const seed = 15

test('a snowflake id has 63 bits, and encodes time, worker and count', async () => {
  const ticks = fc.bigInt({ min: 0n, max: endTick - 1n })
  const property = fc.property(ticks, fc.nat(1023), (tick, worker) => {
    const id = encodeSnowflake(tick, worker)
    assert.deepEqual(
      [id / 2n ** 22n, (id / 4096n) % 1024n, id % 4096n],
      [tick / 4096n, BigInt(worker), tick % 4096n],
    )
  })
  await fc.assert(property, { seed })
  assert.equal(encodeSnowflake(endTick - 1n, 1023), 2n ** 63n - 1n)
  assert.deepEqual([tickAt(0), tickAt(Date.UTC(2025, 0, 1) + 2.5)], [0n, 8192n])
})

test('a UUID is that of RFC 9562, appendix A.6', () => {
  const tick = (0x17f22e279b0n << 42n) | (0xcc3n << 30n) | 0x18c4dc0cn
  const random = Buffer.from('0c07398f'.padStart(32, '0'), 'hex')
  assert.equal(encodeUuid(tick, random), '017f22e2-79b0-7cc3-98c4-dc0c0c07398f')
})

test('UUIDs ascend even if the clock goes back, and carry the latest time seen', async () => {
  const step = fc.tuple(fc.nat(5), fc.uint8Array({ minLength: 16, maxLength: 16 }))
  const property = fc.property(fc.array(step), (steps) => {
    let [tick, last, latestMs] = [0n, '', 0]
    for (const [offsetMs, bytes] of steps) {
      const nowMs = 1.8e12 + offsetMs
      latestMs = Math.max(latestMs, nowMs)
      tick = stepUuid(tick, nowMs, Buffer.from(bytes))
      const uuid = encodeUuid(tick, Buffer.from(bytes))
      assert.match(uuid, /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
      assert.equal(Number.parseInt(uuid.replace('-', '').slice(0, 12), 16), latestMs)
      assert.ok(uuid > last)
      last = uuid
    }
  })
  await fc.assert(property, { seed })
})

test('processes that share a counter never generate a duplicate, even if the counter fails', async () => {
  const take = fc.record({ process: fc.nat(2), count: fc.nat(25), minimum: fc.nat(300) })
  const property = fc.property(fc.scheduler(), fc.array(take), async (scheduler, takes) => {
    let [mark, calls] = [0n, 0]
    const reserve = async (minimum: bigint, count: number) => {
      await scheduler.schedule(Promise.resolve())
      const first = mark > minimum ? mark : minimum
      const end = (mark = first + BigInt(Math.max(count, 10)))
      await scheduler.schedule(Promise.resolve())
      if (++calls % 7 === 0) throw new Error('the answer is lost')
      return { first, end, idOf: (number: bigint) => number }
    }
    const processes = [0, 1, 2].map(() => new Blocks(reserve))
    const taking = takes.map(async ({ process, count, minimum }) => {
      await scheduler.schedule(Promise.resolve())
      const ids = await processes[process]!.take(count, BigInt(minimum)).catch(() => undefined)
      if (ids === undefined) return []
      assert.equal(ids.length, count)
      assert.ok(ids.every((id, at) => Number(id) >= minimum && Number(id) === Number(ids[0]) + at))
      return ids
    })
    const all = (await scheduler.waitFor(Promise.all(taking))).flat()
    assert.equal(new Set(all).size, all.length)
  })
  await fc.assert(property, { seed })
})

test('the next block is fetched at 70 %, and again when that has failed', async () => {
  let calls = 0
  const blocks = new Blocks(async (first) => {
    if (++calls === 2) throw new Error('away')
    return { first, end: first + 10n, idOf: (number) => number }
  })
  await blocks.take(6)
  assert.equal(calls, 1)
  await blocks.take(1)
  assert.equal(calls, 2)
  await nextTurn()
  assert.deepEqual(await blocks.take(4), ['7', '8', '9', '10'])
})
