/** An application whose workflows wait for an event or a time, and then run one step. */
import { randomBytes } from 'node:crypto'
import { inLanes } from '@settee/bench'
import { isSetteeError, sleep } from '@settee/kit'
import { createApp, defineWorkflow, orchestrate, workflowEvent, workflows } from 'settee'

export interface Application {
  /** The workflows that wait for the event. */
  readonly waitingCount: number
  /** The workflows whose timers have run their step. */
  readonly timedIds: ReadonlySet<string>
  /** Resolves when the starts are stored. With `wakeAt`, they wait for that time. */
  start(count: number, wakeAt?: number): Promise<void>
  /** Sends the event to the oldest workflow. Resolves when its next step runs. */
  wake(): Promise<void>
}

const go = workflowEvent('go')
const historyBytes = 2048
/** Starts pause while this many workflows have yet to run for the first time. */
const maxUnstartedCount = 2000
const inFlight = 256

export async function startApplication(
  stack: AsyncDisposableStack,
  urls: readonly string[],
): Promise<Application> {
  const waiters = new Map<string, () => void>()
  const timedIds = new Set<string>()
  let [startedCount, begunCount, timerCount, wokenCount] = [0, 0, 0, 0]
  const waiting = defineWorkflow('waiting', async (flow, input: { text: string; at: number }) => {
    begunCount++
    await (input.at > 0 ? flow.sleepUntil(input.at) : flow.waitFor(go))
    await flow.step('next', () => {
      if (input.at > 0) timedIds.add(flow.id)
      else waiters.get(flow.id)?.()
    })
  })
  const argv = [`--url=${urls.join(',')}`, '--log.level=error', '--observe.traces=false']
  const app = createApp({ name: 'bench' }).use(orchestrate(waiting))
  const { context } = stack.adopt(await app.start({ argv }), (one) => one.stop())
  const { start, signal } = workflows(context)
  return {
    timedIds,
    get waitingCount() {
      return startedCount - wokenCount
    },
    async start(count, at = 0) {
      begunCount = 0
      const startOne = async (index: number): Promise<void> => {
        const id = at > 0 ? `timer-${timerCount++}` : `order-${startedCount++}`
        while (index - begunCount > maxUnstartedCount) await sleep(10)
        // Random text, so that no database compresses it.
        const text = randomBytes((historyBytes * 3) / 4).toString('base64')
        await repeatWhileAway(() => start(waiting, { text, at }, { id }))
      }
      await inLanes(inFlight, (index) => index < count, startOne)
    },
    async wake() {
      const id = `order-${wokenCount++}`
      const stepped = new Promise<void>((resolve) => waiters.set(id, resolve))
      await repeatWhileAway(() => signal(waiting, id, go, undefined, { signalId: 'go' }))
      await stepped
      waiters.delete(id)
    },
  }
}

/** A restart may take longer than the client's own retries. A refusal at a limit is a failure. */
async function repeatWhileAway(request: () => Promise<unknown>): Promise<void> {
  try {
    await request()
  } catch (error) {
    if (!isSetteeError(error) || !/_(UNREACHABLE|UNCONFIRMED)$/.test(error.code)) throw error
    await sleep(50)
    await repeatWhileAway(request)
  }
}
