import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { applyRecord } from './apply.ts'
import { journalRecord, timing } from './commands.ts'
import { defaultTiming } from './options.ts'
import { causes, endings, firingPhases, State, stops } from './state.ts'
import { goldenBlockCommands } from '../../test/support/core/block-commands.ts'
import { contentOf } from '../../test/support/core/content.ts'
import { Core, liveDurably, liveFully, liveResharded } from '../../test/support/core/core.ts'
import { liveEvicted } from '../../test/support/core/evicted.ts'
import { liveErased } from '../../test/support/core/erased.ts'
import { liveWithWorkflows } from '../../test/support/core/histories.ts'
import { goldenRecords } from '../../test/support/core/golden.ts'
import { goldenPartitionCommands } from '../../test/support/core/partition-commands.ts'

const read = (hex: string) => journalRecord.read(new ByteReader(Buffer.from(hex, 'hex')))

it('each kind of command is encoded and decoded as in stored journals', () => {
  const siblings = new Core()
  siblings.apply('callSibling', {
    job: 'a@b',
    cause: 'call',
    key: 'k',
    payload: 'p',
    trace: 't',
    at: 2000,
    priority: 9,
  })
  siblings.apply('prepareRun', {
    job: 'a@',
    key: 'k',
    wasUsed: true,
    latest: { number: 2, requestHash: 7 },
  })
  siblings.apply('dismiss', { family: 'a@', key: 'k', group: 'g' })
  siblings.apply('setAttributes', { run: 1, token: 2, previous: 3, headers: 'h' })
  const claims = [{ tag: 't', limit: { name: 'b', perKey: 1 }, key: 'k', isHeld: true }]
  siblings.apply('claim', { job: 'a', firing: 2, token: 3, sequence: 4, statedAt: 5, claims })
  siblings.apply('keepIds', { ids: [{ name: 'a/k', contentHash: 7, untilMs: 9 }] })
  siblings.apply('useKeys', { job: 'a' })
  const call = {
    job: 'a',
    cause: 'call',
    key: 'k',
    payload: 'p',
    trace: 't',
    at: 2000,
    priority: 9,
  }
  siblings.apply('callKeyed', { ...call, keying: { key: 'u', mode: 'debounce', maxDelayMs: 5 } })
  siblings.apply('cancelWaiting', { job: 'a', isDeferred: true })
  siblings.apply('holdLimits', { holder: 'h', limits: ['b'] })
  siblings.apply('useQuota', {
    limit: { name: 'b' },
    windows: [{ periodMs: 9, isPerKey: true }],
    uses: [{ key: 'k', startCount: 2, openCount: 3 }],
  })
  siblings.apply('pruneQuotas', {})
  const last = new Map<string, ReturnType<typeof read>>(
    [
      siblings,
      liveErased(),
      liveEvicted(),
      liveWithWorkflows(),
      liveResharded(),
      liveDurably(),
      liveFully(),
    ]
      .flatMap(({ records }) => records)
      .map((one) => [one.commands[0]!.kind, one]),
  )
  for (const [kind, hex] of Object.entries(goldenRecords)) {
    const writer = new ByteWriter()
    journalRecord.write(writer, last.get(kind)!)
    assert.deepEqual(
      [Buffer.from(writer.bytes()).toString('hex'), read(hex)],
      [hex, last.get(kind)],
    )
  }
  const otherCommands = [...goldenPartitionCommands, ...goldenBlockCommands]
  for (const [command, hex] of otherCommands) {
    const [writer, record] = [new ByteWriter(), { at: 0, steadyMs: 0, commands: [command] }]
    journalRecord.write(writer, record)
    assert.deepEqual([Buffer.from(writer.bytes()).toString('hex'), read(hex)], [hex, record])
  }
  // `withIds` is part of the record of `keepIds`.
  const kindCount = Object.keys(goldenRecords).length + otherCommands.length + 1
  const newer = kindCount.toString(16).padStart(2, '0')
  assert.throws(() => read(`000001${newer}`), { code: 'SETTEE_FIELD_FORMAT' })
})

it('enum values that are stored as numbers keep their positions', () => {
  assert.deepEqual([causes, stops, endings, firingPhases].map(String), [
    'time,call,person,step',
    ',cancelled,replaced,timeout',
    'running,abandoned,succeeded,failed,hopeless,released,lost',
    'deferred,queued,active,dead,succeeded,cancelled,replaced,skipped,missed',
  ])
})

it('a replay without an observer gives the same state', () => {
  const { state, records } = liveFully()
  const replayed = new State(4)
  const idle = records.filter((one) => !(applyRecord(replayed, one)[0]! > 0))
  assert.deepEqual(idle, [read(goldenRecords.retry)])
  assert.equal(contentOf(replayed), contentOf(state))
})

it('a command for a missing item or another version does nothing', () => {
  const { define, calendar: _calendar, call: _call, callSibling: _sibling, ...rest } = goldenRecords
  const {
    launch: _launch,
    stage: _stage,
    unstage: _unstage,
    prepareRun: _run,
    keepIds: _ids,
    useKeys: _useKeys,
    callKeyed: _keyed,
    holdLimits: _holder,
    useQuota: _quota,
    ...others
  } = rest
  const cases = [
    [new State(4), Object.values(others)],
    [liveFully().state, [define, others.move, others.fire]],
  ] as const
  for (const [state, records] of cases) {
    const before = contentOf(Object.assign(state, { at: 1000, steadyMs: 50 }))
    for (const hex of records) assert.deepEqual(applyRecord(state, read(hex)), [0])
    assert.equal(contentOf(state), before)
  }
})

it('equal timings are one object, of which 4,096 are kept', () => {
  const share = (at: number) => timing.share({ ...defaultTiming, at })
  let at = 1
  const countUntilForgotten = (): number => {
    const [first, from] = [share(1), at]
    while (share(1) === first && at < 10_000) share(++at)
    return at - from
  }
  countUntilForgotten()
  // The cache already has two entries: the timing that caused it to be cleared, and the first
  // timing.
  assert.equal(countUntilForgotten(), 4095)
})
