import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { it, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileJournalGroup } from '../file-journal-group.ts'
import { createReplica, type StateMachine } from '../replica.ts'
import { repairGroup } from './repair-group.ts'

/** The streams `tx` and `job`, whose states are the strings that were appended to them. */
async function open(dir: string) {
  const group = createFileJournalGroup({ dir, segmentBytes: 2 ** 16, maxRecordBytes: 999 })
  await group.start()
  const states: Record<string, string> = { tx: '', job: '' }
  const [tx, job] = Object.keys(states).map((name) => {
    const machine: StateMachine<string, void> = {
      encode: (word, writer) => writer.utf8(word),
      decode: (reader) => reader.utf8(reader.remaining),
      apply: (word) => void (states[name] += word[0]!),
      snapshot: () => Buffer.from(states[name]!),
      restore: (bytes) => void (states[name] = Buffer.from(bytes).toString()),
    }
    return createReplica({ journal: group.journal(name), machine })
  })
  await Promise.all([tx!.start(), job!.start()])
  return { group, states, tx: tx!, job: job! }
}

async function prepare(t: TestContext, damagedWord: string) {
  const top = createTemporaryFolder(t)
  const dir = path.join(top, 'journal')
  const running = await open(dir)
  for (const word of ['alpha', 'bravo', 'charlie']) await running.tx.proposeAsync(word)
  await running.job.proposeAsync('delta')
  const file = path.join(dir, 'segment-0000000000000001.log')
  const bytes = fs.readFileSync(file)
  bytes.write('???', bytes.indexOf(damagedWord))
  fs.writeFileSync(file, bytes, { flag: 'r+' })
  const quarantineDir = path.join(top, 'aside')
  const repair = (laterRecords?: 'keep' | 'drop') =>
    repairGroup(dir, { quarantineDir, isDryRun: false, laterRecords })
  return { dir, running, repair, quarantineDir }
}

async function statesIn(dir: string): Promise<Record<string, string>> {
  const { group, states } = await open(dir)
  await group.stop()
  return states
}

for (const [later, tx] of [
  ['keep', 'ac'],
  ['drop', 'a'],
] as const) {
  it(`a lost record needs a decision; "${later}" affects only its stream`, async (t) => {
    const { dir, running, repair, quarantineDir } = await prepare(t, 'bravo')
    await assert.rejects(repair(), { code: 'SETTEE_JOURNAL_LOCKED' })
    await running.group.stop()
    const { isDone, losses, unproven } = await repair()
    const loss = { stream: 'tx', firstIndex: 2, lostCount: 1, laterCount: 1 }
    assert.deepEqual([isDone, losses, unproven], [false, [loss], []])
    await assert.rejects(open(dir), { code: 'SETTEE_JOURNAL_CORRUPT' })
    await repair(later)
    assert.deepEqual(await statesIn(dir), { tx, job: 'd' })
    assert.deepEqual(fs.readdirSync(quarantineDir), ['journal'])
  })
}

it('the loss of the newest record of a stream is reported', async (t) => {
  const { dir, running, repair } = await prepare(t, 'charlie')
  await running.group.stop()
  assert.deepEqual((await repair()).unproven, ['tx'])
  assert.deepEqual(await statesIn(dir), { tx: 'ab', job: 'd' })
})

it('nothing is lost when the running process has saved its state after the damage', async (t) => {
  const { dir, running, repair } = await prepare(t, 'charlie')
  await running.group.journal('scrub').snapshotAllStreams!()
  await running.job.proposeAsync('echo')
  await running.group.stop()
  const { isDone, losses, unproven } = await repair()
  assert.deepEqual([isDone, losses, unproven], [true, [], []])
  assert.deepEqual(await statesIn(dir), { tx: 'abc', job: 'de' })
})

it('no empty journal begins where a repair was interrupted between its two renames', async (t) => {
  const { dir, running } = await prepare(t, 'alpha')
  await running.group.stop()
  fs.renameSync(dir, `${dir}.rebuilt`)
  await assert.rejects(open(dir), /a repair was interrupted/)
})

it('a journal whose folder is deleted acknowledges nothing more', async (t) => {
  const { dir, running } = await prepare(t, 'alpha')
  fs.rmSync(dir, { recursive: true })
  const failure = { code: 'SETTEE_JOURNAL_FAILED', message: /was deleted while it was in use/ }
  await assert.rejects(running.tx.proposeAsync('echo'), failure)
  await running.group.stop()
})
