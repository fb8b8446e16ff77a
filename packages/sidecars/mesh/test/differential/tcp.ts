/** Streams of bytes in both directions, and the ways in which they end. */
import { setImmediate } from 'node:timers/promises'
import { summarizeBytes, type Suite } from './compare.ts'
import type { Dice } from './dice.ts'
import { startEnds, type End } from './ends.ts'

type Side = 'client' | 'server'

type Step =
  /** With `waits`, the next step starts only when the bytes have arrived. */
  | { readonly action: 'send'; readonly side: Side; readonly text: string; readonly waits: boolean }
  | { readonly action: 'end'; readonly side: Side }
  /** The reset follows the text at once. */
  | { readonly action: 'reset'; readonly side: Side; readonly text: string }
  /** A side that has ended closes completely, and the other one sends until it notices. */
  | { readonly action: 'leave'; readonly side: Side }

export type StreamScript = readonly Step[]

const otherSide = { client: 'server', server: 'client' } as const

/** Mostly small, but sometimes more than a proxy buffers. */
export function generateText(dice: Dice): string {
  const maxBytes = dice.chance(0.04) ? 900_000 : dice.pick([1, 20, 20, 300, 20_000])
  return dice.bytes(dice.between(1, maxBytes)).toString('latin1')
}

export function generateStream(dice: Dice): StreamScript {
  const first = dice.pick(['client', 'server'])
  const second = otherSide[first]
  const send = (sides: readonly Side[], maxCount: number): Step[] =>
    dice.repeat(0, maxCount, () => ({
      action: 'send',
      side: dice.pick(sides),
      text: generateText(dice),
      waits: dice.chance(0.4),
    }))
  const reset = (side: Side): Step => ({
    action: 'reset',
    side,
    text: dice.pick(['', 'last words']),
  })
  const steps = send([first, second], 4)
  if (dice.chance(0.3)) return [...steps, reset(first)]
  const last = dice.pick<Step>([
    { action: 'end', side: second },
    { action: 'end', side: second },
    { action: 'leave', side: first },
    reset(second),
  ])
  return [...steps, { action: 'end', side: first }, ...send([second], 2), last]
}

/** @param accepted lets the client act before the server has the connection. */
export async function runStream(script: StreamScript, client: End, accepted: End | Promise<End>) {
  const endOf = async (side: Side): Promise<End> => (side === 'client' ? client : accepted)
  const sentBytes = { client: 0, server: 0 }
  const hasEnded = { client: false, server: false }
  async function awaitDelivery(side: Side): Promise<void> {
    const receiver = await endOf(otherSide[side])
    await receiver.until(() => !hasEnded[side] && receiver.text.length >= sentBytes[side])
  }
  for (const step of script) {
    const { side } = step
    const end = await endOf(side)
    if (step.action === 'send') {
      sentBytes[side] += step.text.length
      void end.send(step.text)
      if (step.waits) await awaitDelivery(side)
    } else if (step.action === 'end') {
      hasEnded[side] = true
      end.end()
    } else {
      // Even without a proxy, an abort discards what is still on its way.
      await awaitDelivery('client')
      await awaitDelivery('server')
      if (step.action === 'leave') await leave(end, await endOf(otherSide[side]))
      else {
        await end.send(step.text)
        end.reset()
        hasEnded[side] = true
      }
    }
  }
  await awaitDelivery('client')
  await awaitDelivery('server')
  const [last, server] = [script.at(-1)!, await accepted]
  const seen = { client: describe(client), server: describe(server) }
  for (const end of [client, server]) end.destroy()
  return last.action === 'end' ? seen : { ...seen, [last.side]: seen[last.side].received }
}

async function leave(leaving: End, staying: End): Promise<void> {
  leaving.destroy()
  while (await staying.send('anyone there?')) await setImmediate()
}

function describe({ text, ending }: End) {
  return { received: summarizeBytes(Buffer.from(text, 'latin1')), ending }
}

export const tcpSuite: Suite<StreamScript> = {
  generate: generateStream,
  async start(owner, path) {
    let accepted: PromiseWithResolvers<End>
    const connect = await startEnds(owner, path, 'tcp', (server) => accepted.resolve(server))
    return async (script) => {
      accepted = Promise.withResolvers()
      return runStream(script, await connect(), accepted.promise)
    }
  },
}
