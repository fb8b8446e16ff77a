/** Runs real journals under the cadences of three nodes, in simulated time. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, processLogger } from '@settee/kit'
import { instantEngine, pass, Tables } from '../../test/support/core/tables.ts'
import { SharedJournal } from '../server/journal/shared-journal.ts'
import { Cadence } from './cadence.ts'

const leaseMs = 1500

/** Node `i` leads the journals `i` and `i + 3`, and the next node follows them. 0 is the main one. */
async function startNodes(offsetMs: number, hasNotices = true) {
  const clock = createManualClock()
  const nodes = [0, 1, 2].map(() => ({ cadence: new Cadence(clock, leaseMs), isFrozen: false }))
  /** The calls that a node makes at one moment are one statement. */
  const statements = new Set<string>()
  const silencesMs: number[] = []
  for (let partition = 0; partition < 6; partition++) {
    const tables = new Tables()
    let renewedAtMs = 0
    for (const index of [partition % 3, (partition + 1) % 3]) {
      const { cadence } = nodes[index]!
      const engine = instantEngine(tables, (name) => {
        statements.add(`${index} ${name} ${clock.monotonic()}`)
        if (name === 'beat') renewedAtMs = clock.monotonic()
      })
      const journal = new SharedJournal({
        id: String(index),
        secret: '',
        leaseMs,
        acceptedLoss: 0,
        checkpointBytes: Infinity,
        watermark: undefined,
        clock,
        cadence,
        log: processLogger,
        readPollMs: (bytes) => (partition > 0 ? cadence.maxPollMs : cadence.planMainPoll(bytes)),
        onWritten(isRenewal) {
          if (partition > 0 || !cadence.onOwnWrite(isRenewal) || !hasNotices) return
          for (const other of nodes.toSpliced(index, 1)) other.cadence.onNotice(cadence.notice)
        },
        openEngine: async () => engine,
        defer: (work) => {
          if (!nodes[index]!.isFrozen) queueMicrotask(work)
        },
        isBehind: () => false,
        onLeaseView() {},
        onLead: () => {
          if (renewedAtMs > 0) silencesMs.push(clock.monotonic() - renewedAtMs)
        },
        onEnded: assert.ifError,
      })
      await journal.start()
      await journal.join('')
    }
    await pass(clock, offsetMs)
  }
  await pass(clock, 3000)
  statements.clear()
  return { clock, nodes, statements, silencesMs }
}

it('each idle node renews once and polls once in a beat interval', async () => {
  for (const offsetMs of [20, 140, 260]) {
    const { clock, statements, silencesMs } = await startNodes(offsetMs)
    await pass(clock, 3000)
    assert.deepEqual([statements.size, silencesMs], [60, []])
  }
})

for (const [frozen, hasNotices, maxLateMs] of [
  [0, true, 40],
  [1, true, 160],
  [1, false, 260],
] as const) {
  it(`a frozen node ${frozen} is replaced when its leases expire, ${hasNotices ? 'with' : 'without'} notices`, async () => {
    for (const offsetMs of [20, 140, 260]) {
      const { clock, nodes, silencesMs } = await startNodes(offsetMs, hasNotices)
      nodes[frozen]!.isFrozen = true
      await pass(clock, 2 * leaseMs)
      assert.equal(silencesMs.length, 2)
      for (const ms of silencesMs) assert.ok(ms >= leaseMs && ms <= leaseMs + maxLateMs, `${ms}`)
    }
  })
}

it('the first batch after a renewal is announced, and a repeated notice changes nothing', () => {
  const clock = createManualClock()
  const [leader, follower] = [new Cadence(clock, leaseMs), new Cadence(clock, leaseMs)]
  const leave = follower.add({ renew() {}, poll() {} })
  const write = (isRenewal: boolean) => [
    leader.onOwnWrite(isRenewal),
    follower.onNotice(leader.notice),
    follower.isLeaderIdle,
  ]
  assert.deepEqual(write(true), [true, false, true])
  assert.deepEqual(write(false), [true, true, false])
  assert.deepEqual(write(false), [false, false, false])
  write(true)
  clock.advance(360)
  assert.deepEqual([follower.onNotice(leader.notice), follower.isLeaderIdle], [false, false])
  leave()
  assert.equal(clock.pendingCount, 0)
})

it('a follower polls less often only while each poll finds little', () => {
  const cadence = new Cadence(createManualClock(), leaseMs)
  const poll = (count: number, bytes: number) =>
    Array.from({ length: count }, () => cadence.planMainPoll(bytes)).at(-1)
  assert.deepEqual([poll(1, 100), poll(50, 100), poll(1, 2 ** 20)], [45, 150, 40])
  assert.deepEqual([poll(50, 100), poll(12, 0)], [150, 40])
})
