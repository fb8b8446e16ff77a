import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, createSeededRandom } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { createFileJournal } from '../file-journal.ts'
import { createRetainingJournal } from '../retaining-journal.ts'
import { createSimulatedFiles, type SimulatedFiles } from '../simulated-files.ts'
import {
  createDisk,
  openDamaged,
  openLog,
  payloadOf,
  readContents,
} from '../../test/support/damage.ts'
import type { Contents } from '../../test/support/damage.ts'
import { planDirectory } from './plan-directory.ts'
import { applyRewrite, isFiller } from './rewrite.ts'
import { Scrubber } from './scrubber.ts'
import { StoredLogCheck } from './stored-log-check.ts'

const random = createSeededRandom(3)
const sizes = [300, 1200, 5, 700, 400, 900, 600, 30, 30, 1500, 41, 800, 1400]
const segment = (sequence: number): string => `/journal/segment-000000000000000${sequence}.log`

/** Three segments; each second batch has two records. */
async function writeLog(): Promise<{ closed: Contents; killed: Contents }> {
  const files = createSimulatedFiles(random)
  const { journal, append } = await openLog(files)
  for (let i = 0; i < sizes.length; i++) {
    if (i % 3 === 1) journal.append(payloadOf(i + 1, sizes[i++]!))
    await append([sizes[i]!])
    await until(() => journal.stats().durableIndex > i, { intervalMs: 0 })
  }
  const killed = readContents(files)
  await journal.close()
  return { closed: readContents(files), killed }
}
const { closed, killed } = await writeLog()

async function diskWith(change: (bytes: Uint8Array) => unknown, name: string, from = closed) {
  const bytes = from.get(name)!.slice()
  change(bytes)
  const files = await createDisk(new Map(from).set(name, bytes), random)
  files.wait = async () => {}
  return files
}

/** Repairs and opens the journal, and returns the indexes of the records that became fillers. */
async function repair(files: SimulatedFiles, where: string): Promise<number[]> {
  for (const plan of await planDirectory(files, '/journal')) await applyRewrite(files, plan)
  assert.deepEqual(await planDirectory(files, '/journal'), [], where)
  const options = { dir: '/journal', segmentBytes: 7608, maxRecordBytes: 2000, onWarning() {} }
  const journal = createFileJournal({ ...options, files })
  const lost: number[] = []
  await journal.open({
    onSnapshot() {},
    onRecord(index, bytes) {
      if (isFiller(bytes)) lost.push(index)
      else assert.ok(payloadOf(index, sizes[index - 1]!).equals(bytes), `${where}: ${index}`)
    },
    onDurable() {},
    onFailed: assert.fail,
  })
  assert.equal(journal.stats().lastIndex, sizes.length, where)
  await journal.close()
  return lost
}

it('one flipped bit anywhere is corrected, and costs no record', async () => {
  for (const [name, { length }] of closed) {
    for (
      let at = 0;
      at < length;
      at += at < 36 ? 3 : at < 4096 ? 4096 - at : 1 + random.below(200)
    ) {
      const files = await diskWith((bytes) => (bytes[at]! ^= 1 << random.below(8)), name)
      assert.deepEqual(await repair(files, `${name} at ${at}`), [], `${name} at ${at}`)
    }
  }
})

it('a changed byte costs at most its record, and a lost sector those that it touches', async () => {
  const counts = new Set<number>()
  for (const name of [segment(1), segment(2), segment(3)]) {
    for (let at = 4096; at < 7600; at += 1 + random.below(240)) {
      const lost = await repair(await diskWith((bytes) => (bytes[at]! ^= 0x5a), name), `${at}`)
      counts.add(lost.length)
    }
    for (const at of [0, 4096, 4608, 5120, 5632, 6144, 6656, 7168]) {
      for (const fill of [0, 0x33]) {
        const files = await diskWith((bytes) => bytes.fill(fill, at, at + 512), name)
        const lost = await repair(files, `${name} with ${fill} at ${at}`)
        assert.ok(lost.length <= 4, `${name} at ${at}: ${lost.join()}`)
      }
    }
  }
  assert.deepEqual(counts, new Set([0, 1]))
})

it('the lost ranges have exactly the lost records, also across several batches', async () => {
  const options = { dir: '/journal', segmentBytes: 7608, maxRecordBytes: 2000 }
  const journal = createRetainingJournal({ ...options, files: await createDisk(closed, random) })
  const places: { index: number; segment: number; position: number }[] = []
  const onRecord = (index: number) => void places.push({ index, ...journal.last })
  await journal.open({ onSnapshot() {}, onRecord, onDurable() {}, onFailed: assert.fail })
  await journal.close()
  for (const [sequence, fill] of [
    [1, 0],
    [1, 0xff],
    [2, 0],
    [2, 0xff],
  ] as const) {
    for (let from = 4608; from < 7608; from += 512) {
      for (let to = from + 512; to <= 7680; to += 512) {
        const files = await diskWith((bytes) => bytes.fill(fill, from, to), segment(sequence))
        const ranges = (await planDirectory(files, '/journal')).flatMap(({ lost }) => lost)
        const listed = places
          .filter((place) => place.segment === sequence)
          .filter(({ position }) =>
            ranges.some(({ start, end }) => start <= position && position < end),
          )
        const where = `${fill} in segment ${sequence} from ${from} to ${to}`
        assert.deepEqual(
          listed.map(({ index }) => index),
          await repair(files, where),
          where,
        )
      }
    }
  }
})

it('a missing or truncated segment loses only its own records', async () => {
  const missing = await diskWith(() => {}, segment(2))
  await missing.remove(segment(2))
  assert.deepEqual(await repair(missing, 'missing'), [6, 7, 8, 9])
  const short = new Map(closed).set(segment(1), closed.get(segment(1))!.slice(0, 6000))
  assert.deepEqual(await repair(await createDisk(short, random), 'short'), [4, 5])
})

it('a wiped or truncated last segment is reported as a possible loss', async () => {
  const last = [...killed.keys()].findLast((name) => killed.get(name)![4096])!
  for (const bytes of [new Uint8Array(7608), killed.get(last)!.slice(0, 4096)]) {
    const files = await createDisk(new Map(killed).set(last, bytes), random)
    const plans = await planDirectory(files, '/journal')
    assert.deepEqual(
      plans.map(({ file, isEndLost }) => [file, isEndLost]),
      [[last, true]],
    )
  }
})

it('a torn sector of the last write is cut off with a warning; a changed byte in it is refused', async () => {
  const last = [...killed.keys()].findLast((name) => killed.get(name)![4096])!
  const end = killed.get(last)!.findLastIndex(Boolean) + 1
  for (const lostBytes of [1, 2, 3, 4, 100, 700, 1405, 1420]) {
    const files = await diskWith((bytes) => bytes.fill(0, end - lostBytes), last, killed)
    const { lastIndex, warnings, journal } = await openLog(files)
    assert.equal(lastIndex, sizes.length - 1, `${lostBytes} bytes`)
    assert.match(warnings.join(), /ended in an incomplete write .* records from 13 on/)
    await journal.close()
  }
  const changed = await diskWith((bytes) => bytes.fill(7, end - 90, end - 80), last, killed)
  assert.match((await openDamaged(readContents(changed))).refusal!, /record 13 is not valid/)
  const proven = await diskWith((bytes) => bytes.fill(0, end - 100, end), last)
  assert.match((await openDamaged(readContents(proven))).refusal!, /is damaged/)
})

it('the scrubber keeps its rate, and names the damaged record once', async () => {
  const files = await diskWith((bytes) => (bytes[4200]! ^= 1), segment(2))
  const clock = createManualClock()
  const found: unknown[] = []
  const scrubber = new Scrubber({
    files,
    dir: '/journal',
    clock,
    pauseMs: 3000,
    bytesPerSecond: () => 7608,
    onDamage: ({ file, ranges }) => found.push([clock.monotonic(), file, ranges]),
    onError: assert.ifError,
  })
  const startMs = clock.monotonic()
  scrubber.start()
  for (let second = 0; second < 20; second++) {
    clock.advance(1000)
    await new Promise(setImmediate)
  }
  await scrubber.stop()
  assert.deepEqual(found, [[startMs + 4000, segment(2), [{ start: 4112, end: 5021 }]]])
})

it('the check of a stored log names the damaged and missing files', async () => {
  const problemsOf = async (contents: Contents): Promise<string[]> => {
    const check = new StoredLogCheck()
    for (const name of [...contents.keys()].toSorted()) {
      await check.add(name.slice('/journal/'.length), contents.get(name)!)
    }
    return check.finish()
  }
  assert.deepEqual([await problemsOf(closed), await problemsOf(killed)], [[], []])
  const files = await diskWith((bytes) => bytes.fill(0, 6000), segment(1))
  assert.match(
    (await problemsOf(readContents(files))).join(),
    /^segment-0+1.log is damaged at bytes/,
  )
  await files.remove(segment(2))
  assert.match((await problemsOf(readContents(files))).at(-1)!, /^segment-0+2.log is missing$/)
})
