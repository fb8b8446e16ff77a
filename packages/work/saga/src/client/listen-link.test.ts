import assert from 'node:assert/strict'
import { it } from 'node:test'
import { limitListens } from './listen-link.ts'

it('the sagas of a process hold at most 512 requests, and a failed one frees its place', async () => {
  const receipt = { at: 0, signals: [], signalCount: 1 }
  const held = Promise.withResolvers<undefined>()
  const slow = limitListens(async () => ({ listen: () => held.promise }))
  const other = limitListens(async () => ({ listen: async () => receipt }))
  const listens = Array.from({ length: 511 }, (_, token) => slow.listen(token, 0))
  assert.equal(await other.listen(0, 0), receipt)
  listens.push(slow.listen(511, 0))
  assert.equal(await other.listen(0, 0), undefined)
  held.reject(new Error('the connection is lost'))
  await Promise.allSettled(listens)
  assert.equal(await other.listen(0, 0), receipt)
})
