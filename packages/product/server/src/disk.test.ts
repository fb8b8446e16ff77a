import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AppContext } from '@settee/boot/internal'
import { createFileJournalGroup } from '@settee/journal/internal'
import { createSimulatedFiles } from '@settee/journal/testing'
import { createManualClock, createSeededRandom } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { disk } from './disk.ts'

test('a full disk is an incident until the journal has space, and the server stays ready', async () => {
  const [clock, files] = [createManualClock(), createSimulatedFiles(createSeededRandom(1))]
  const limits = { segmentBytes: 2 ** 16, maxRecordBytes: 2 ** 12 }
  const group = createFileJournalGroup({ dir: '/data/journal', files, clock, ...limits })
  await group.start()
  const journal = group.journal('work')
  await journal.open({ onSnapshot() {}, onRecord() {}, onDurable() {}, onFailed: assert.fail })
  const ctx = { dataDir: '/data', clock, journal: group.journal('disk') }
  const instance = disk.create(ctx as AppContext, {})
  assert.deepEqual(instance.incidents!(), [])

  const noSpace = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  files.fault = (operation) => (operation === 'create' ? noSpace : undefined)
  for (let i = 0; i < 10; i++) journal.append(new Uint8Array(4000))
  const incident = await until(() => instance.incidents!()[0])
  assert.equal(incident.kind, 'diskFull')
  assert.match(incident.message, /the disk of \/data\/journal is full/)
  assert.equal(instance.notReadyReason!(), undefined)

  files.fault = undefined
  await until(() => instance.incidents!().length === 0, { onPoll: () => clock.advance(1000) })
  await group.stop()
})

test('a cluster node leaves incidents and readiness to the disk check of the cluster', () => {
  const instance = disk.create({ dataDir: '/data', cluster: {} } as AppContext, {})
  assert.deepEqual(Object.keys(instance), ['start', 'stop'])
})
