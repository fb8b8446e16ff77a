import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineModule } from '@settee/boot/internal'
import { archiveSettings } from '@settee/boot/internal/archive'
import { listInstances, type ListQuery } from '@settee/durable/internal/admin'
import { attachKind, keepUndelivered, type Instances } from '@settee/durable/internal/server'
import { scheduler } from '@settee/scheduler/internal/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { sagaKind } from '../admin/kind.ts'

/** Starts a scheduler that has the sagas `0` to `11`, alternating between two versions. */
async function open() {
  let instances!: Instances
  const probe = defineModule({
    name: 'saga',
    summary: 'Gives the test the instances.',
    settings: archiveSettings,
    create(ctx, settings) {
      instances = attachKind(ctx, settings, sagaKind, {
        answerQuery: () => assert.fail(),
        loadServices: () => assert.fail(),
      }).instances
      return {}
    },
  })
  const stack = new AsyncDisposableStack()
  await startControlPlane(stack, [scheduler, probe])
  for (let n = 0; n < 12; n++) {
    const call = { job: `saga:pay@${n % 2}`, id: `${n}`, payload: '[]', trace: '' }
    await instances.monitor.scheduler.enqueue({ ...call, at: 0, delayMs: 0, priority: 0 })
  }
  async function listPages(query: Omit<ListQuery, 'name'>): Promise<string[]> {
    const pages: string[] = []
    for (let cursor: string | null = 'stuck.0'; cursor !== null;) {
      const { items, next } = await listInstances(instances, { name: 'pay', ...query }, cursor)
      pages.push(items.map(({ key }) => key).join())
      cursor = next
    }
    return pages
  }
  return { instances, listPages, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}

test('a page has the oldest open sagas of all versions, and examines no others', async () => {
  await using fixture = await open()
  const pages = await fixture.listPages({ limit: 5, maxScanMs: Infinity })
  assert.deepEqual(pages, ['0,1,2,3,4', '5,6,7,8,9', '10,11'])
  let examinedCount = 0
  const query = { name: '', limit: 2, maxScanMs: Infinity, accepts: () => ++examinedCount > 0 }
  const { liveCount } = await listInstances(fixture.instances, query)
  assert.deepEqual([liveCount, examinedCount], [12, 3])
  assert.deepEqual(await fixture.listPages({ limit: 5, id: '11', maxScanMs: 0 }), ['11'])
})

test('a list without a filter fills its pages, however long that takes', async () => {
  await using fixture = await open()
  const pages = await fixture.listPages({ limit: 5, maxScanMs: 0 })
  assert.deepEqual(pages, ['0,1,2,3,4', '5,6,7,8,9', '10,11'])
})

test('a search that runs out of time returns a cursor, and its pages miss no match', async () => {
  await using fixture = await open()
  const pages = await fixture.listPages({ limit: 5, text: '1', maxScanMs: 0 })
  assert.equal(pages.length, 12)
  assert.deepEqual(pages.filter(Boolean), ['1', '10', '11'])
})

test('an undelivered signal that exceeds a payload is kept whole, and once', async () => {
  await using fixture = await open()
  const { scheduler: engine } = fixture.instances.monitor
  const request = { id: 'a', signalId: '1', text: '😀元'.repeat(10_000), cause: 'ended' } as const
  for (const _ of [1, 2]) await keepUndelivered(sagaKind, engine, 'pay', request)
  const parts = [...engine.state.jobs.get('undelivered:pay')!.backlog!.firings]
  assert.equal(parts.map(({ payload }) => payload).join(''), request.text)
  assert.ok(parts.length > 1 && parts.every(({ payload }) => payload.isWellFormed()))
})
