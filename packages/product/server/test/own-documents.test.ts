/** Tests that the documents in which Settee's modules keep their state are read-only. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { documentsOf } from '@settee/config/internal/module'
import { Site } from './actions/row.ts'

test("the API changes a module's document only to repair it", async () => {
  await using stack = new AsyncDisposableStack()
  const site = await Site.start(stack, { 'log.level': 'off' })
  const key = { namespace: 'default', group: 'SETTEE_REGISTRY', dataId: 'overrides' }
  const documents = documentsOf(site.plane.context)
  await site.call('registry.block', { ip: '127.0.0.9' })
  await site.call('registry.pause')
  const { content } = documents.read(key)!
  const fields = {
    ...key,
    application: key.dataId,
    content: '{}',
    to: 1,
    values: { a: 1 },
    keys: ['a'],
    undeclared: true,
  }
  for (const method of ['publish', 'remove', 'revert'])
    assert.match((await site.send(`config.${method}`, fields)).text, /Settee's own state/, method)
  // These methods address only the group of settings.
  for (const method of ['set', 'replace', 'rollout', 'unset'])
    await site.send(`config.${method}`, fields)
  assert.partialDeepStrictEqual(documents.read(key), { content, version: 2 })

  // Release 0.4.0 has accepted such an edit.
  await documents.writeUnlogged(key, content.slice(0, -2), { by: 'ada', why: '' })
  assert.equal((await site.send('registry.resume')).status, 409)
  await site.call('config.revert', { ...key, to: 2 })
  assert.equal((await site.call('system.changes'))[0].undo, null)
  await site.call('registry.resume')
  assert.equal((await site.send('config.revert', { ...key, to: 2 })).status, 409)
})
