/** Makes a node write a checkpoint, so that the work so far is stored in snapshots. */
import assert from 'node:assert/strict'
import { eventually, type Api } from './processes.ts'

const fillerBytes = 60_000

/**
 * @param findCheckpoint resolves with the number of the newest checkpoint.
 * @param maxBytes limits the filler, because what follows this checkpoint counts towards the next.
 */
export async function forceCheckpoint(
  api: Api,
  findCheckpoint: () => Promise<number>,
  maxBytes = 6_000_000,
): Promise<void> {
  const before = await findCheckpoint()
  for (let round = 0; round * fillerBytes < maxBytes; round++) {
    if ((await findCheckpoint()) > before) return
    const content = `${round}`.padEnd(fillerBytes, 'x')
    await api('POST /config/documents/filler/publish', { content, group: 'OTHER' })
  }
  await eventually(async () =>
    assert.ok((await findCheckpoint()) > before, 'the node writes no checkpoint'),
  )
}
