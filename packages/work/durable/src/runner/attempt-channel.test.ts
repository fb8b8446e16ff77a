import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, systemRandom } from '@settee/kit/internal'
import type { Attempt } from '@settee/scheduler/internal/durable'
import { AttemptChannel } from './attempt-channel.ts'

const startAt = 1_000_000

function open() {
  const clock = createManualClock(startAt)
  const attempt = { start: { token: 1 }, startMs: clock.monotonic() } as Attempt
  const channel = new AttemptChannel({ clock, random: systemRandom }, attempt, startAt)
  const request = (delayMs: number, clockChangeMs = 0) =>
    channel.request(async () => {
      clock.advance(delayMs)
      return { at: clock.now() + clockChangeMs }
    })
  return { clock, channel, request }
}

it('the time of entries does not go back when a response corrects the estimate', async () => {
  const { clock, channel, request } = open()
  await request(100)
  assert.equal(channel.entryTime, startAt + 200)
  await request(0)
  assert.deepEqual([channel.now, channel.entryTime], [startAt + 100, startAt + 200])
  clock.advance(150)
  assert.equal(channel.entryTime, startAt + 250)
})

it("the time of entries follows when the control plane's clock is set back", async () => {
  const { channel, request } = open()
  assert.equal(channel.entryTime, startAt)
  await request(0, -600_000)
  assert.equal(channel.entryTime, startAt - 600_000)
})
