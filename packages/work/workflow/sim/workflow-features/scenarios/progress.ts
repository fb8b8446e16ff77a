/**
 * Long steps copy pages and report each. They start slowly, fail, and fall silent. After the faults,
 * one more import meets a deployment and a crash, where it is known how much progress may be lost.
 */
import { isSetteeError, sleep } from '@settee/kit/internal'
import { forever } from '../../../../scheduler/test/support/partition-simulation.ts'
import type { WorkflowStep } from '../../../src/index.ts'
import type { Application } from '../application.ts'
import { calmMs, type Fixture, type SimulatedFlow } from '../fixture.ts'

interface Progress {
  readonly file: string
  readonly page: number
}

const pageMs = 250
const silenceMs = 1000
/** Progress is stored about once a second. */
const maxLostPages = 1250 / pageMs
const stepOptions = { silenceMs, timeoutMs: 3_600_000 }

export async function simulateProgress(fixture: Fixture): Promise<void> {
  const { world, chance } = fixture
  const files = new Map<string, FileCopy>()
  const workflow = fixture.define('import', async (flow, rounds: string[][]) => {
    for (const names of rounds) {
      await Promise.all(names.map((name) => flow.step('copy', files.get(name)!.run, stepOptions)))
      await flow.sleep(1200)
    }
  })
  async function runImport(id: string, rounds: string[][], pageCount: number): Promise<void> {
    for (const name of rounds.flat()) files.set(name, new FileCopy(fixture, id, name, pageCount))
    await fixture.call(id, 'start', ({ start }) => start(workflow, rounds, { id }))
    await fixture.spread(4, 6000, async () => {
      const answer = await fixture.call(id, 'status', ({ status }) => status(workflow, id))
      const shown = Object.values(
        (answer.status === 'running' && answer.progress) || {},
      ) as Progress[]
      for (const { file, page } of shown) files.get(file)!.noteStored(page)
    })
    await fixture.call(id, 'result', ({ result }) => result(workflow, id))
    for (const name of rounds.flat())
      fixture.checkEqual(files.get(name)!.copiedCount, pageCount, 'every page is copied', id)
  }
  const sendOnce = defineSingleAttempt(fixture)
  const checkTimers = defineSlotHolder(fixture)
  await fixture.start()
  const early = checkTimers('early')
  await fixture.spread(4, 5000, (i) =>
    Promise.all([
      runImport(`import-${i}`, [[`a${i}`, `b${i}`], [`c${i}`]], chance.integer(4, 12)),
      sendOnce(`send-${i}`),
    ]),
  )
  await early
  await fixture.waitForCalm()
  const last = runImport('last', [['large']], 24)
  const interrupt = async (): Promise<void> => {
    const file = files.get('large')!
    while (file.copiedCount < 3) await world.pause(1000)
    await fixture.deploy(fixture.applications.indexOf(file.application!))
    while (file.copiedCount < 19) await world.pause(500)
    file.isKilled = true
    fixture.kill(fixture.applications.indexOf(file.application!))
  }
  await Promise.all([last, interrupt()])
  await fixture.sleep(3000)
  await checkTimers('late')
}

/** Returns a function that runs a step which must not be repeated. */
function defineSingleAttempt(fixture: Fixture): (id: string) => Promise<void> {
  const { services } = fixture
  const workflow = fixture.define('send', (flow) =>
    flow.step('send', (step) => services.apply(step, flow.id, 'mail', 5000), {
      maxAttempts: 1,
      ifInterrupted: 'fail',
    }),
  )
  return async (id) => {
    await fixture.call(id, 'start', ({ start }) => start(workflow, undefined, { id }))
    await fixture.attempt(id, 'result', ({ result }) => result(workflow, id))
    const isSingle = services.listEffects(id).every(({ calls }) => calls.length === 1)
    fixture.check(isSingle, 'a step that must fail after an interruption runs once', id)
  }
}

/** Returns a function that fills all slots with long steps, while another workflow's timer is due. */
function defineSlotHolder(fixture: Fixture): (name: string) => Promise<void> {
  const [timerMs, maxDelayMs] = [1500, 3000]
  const run = (flow: SimulatedFlow, isLong: boolean): Promise<void> =>
    isLong ? flow.step('export', ({ uses }) => sleep(7000, uses.clock)) : flow.sleep(timerMs)
  const workflow = fixture.define('export', run, { workerConcurrency: 1 })
  async function complete(id: string, isLong: boolean): Promise<void> {
    const startMs = fixture.world.nowMs
    await fixture.call(id, 'start', ({ start }) => start(workflow, isLong, { id }))
    await fixture.call(id, 'result', ({ result }) => result(workflow, id))
    const isInTime = fixture.world.nowMs < startMs + timerMs + maxDelayMs
    fixture.check(isLong || isInTime || startMs < calmMs, 'long steps delay no timer', id)
  }
  return async (name) => {
    const timer = complete(`${name}-timer`, false)
    await fixture.sleep(500)
    await Promise.all([
      timer,
      fixture.spread(2, 200, (index) => complete(`${name}-export-${index}`, true)),
    ])
  }
}

class FileCopy {
  copiedCount = 0
  /** The process of the newest attempt. */
  application: Application | undefined
  isKilled = false
  readonly #fixture: Fixture
  readonly #id: string
  readonly #file: string
  readonly #pageCount: number
  #attempt = 0
  #storedPage = 0
  /** The last report that an attempt after the faults has made before its abort. */
  #calmPage = 0

  constructor(fixture: Fixture, id: string, file: string, pageCount: number) {
    this.#fixture = fixture
    this.#id = id
    this.#file = file
    this.#pageCount = pageCount
  }

  noteStored(page: number): void {
    this.#storedPage = Math.max(this.#storedPage, page)
  }

  readonly run = async (step: WorkflowStep<Application, Progress>): Promise<void> => {
    const [fixture, { signal, uses }] = [this.#fixture, step]
    const { world, chance } = fixture
    const isCalm = world.nowMs >= calmMs
    let reportedMs = Infinity
    signal.addEventListener('abort', () => {
      if (!isSetteeError(signal.reason, 'SETTEE_WORKFLOW_TIMEOUT')) return
      world.count('silent steps')
      fixture.check(
        world.nowMs > reportedMs + silenceMs - 1,
        'only a silent step times out',
        this.#id,
        this.#file,
      )
    })
    this.#checkStart(step)
    await sleep(chance.pick([1, 1, 1.5 * silenceMs]), uses.clock)
    for (let page = (step.progress?.page ?? 0) + 1; page <= this.#pageCount; page++) {
      await sleep(pageMs, uses.clock)
      signal.throwIfAborted()
      this.copiedCount = Math.max(this.copiedCount, page)
      step.report({ file: this.#file, page })
      reportedMs = world.nowMs
      if (isCalm) this.#calmPage = page
      if (chance.happens(0.04)) throw new Error('the source is away')
      if (chance.happens(0.04)) await forever()
    }
  }

  #checkStart({ progress, attempt, uses }: WorkflowStep<Application, Progress>): void {
    const [fixture, id] = [this.#fixture, this.#id]
    const { file = this.#file, page = 0 } = progress ?? {}
    fixture.world.trace.add(
      id,
      `${uses.client.id} copies ${this.#file} from ${page}, attempt ${attempt}`,
    )
    fixture.check(
      file === this.#file && page <= this.copiedCount,
      'a step gets only its own reports',
      id,
      progress,
    )
    // A worker that was declared dead can still make the attempt that it has stored.
    if (attempt < this.#attempt) return
    fixture.check(page >= this.#storedPage, 'stored progress is never lost', id, this.#storedPage)
    const isRecent = page >= this.#calmPage - (this.isKilled ? maxLostPages : 0)
    fixture.check(
      isRecent,
      'only a crash loses reports, and only the last ones',
      id,
      this.#calmPage,
    )
    if (page > 0) fixture.world.count('resumed steps')
    this.noteStored(page)
    this.#attempt = attempt
    this.application = uses
  }
}
