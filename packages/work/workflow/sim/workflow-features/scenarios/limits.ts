/**
 * Steps, compensations and jobs of three tenants share a limit, and some workflows are cancelled.
 * After the faults, one tenant floods the limit, and another must still get its turn.
 */
import { fromContext } from '@settee/boot/internal'
import { retryAfter } from '@settee/kit'
import { type Step } from '@settee/durable/internal'
import { isSetteeError, sleep } from '@settee/kit/internal'
import { schedule, type Run } from '@settee/scheduler'
import type { Workflow } from '../../../src/index.ts'
import { ownApplication, type Application } from '../application.ts'
import { calmMs, type Fixture, type SimulatedFlow } from '../fixture.ts'
import { LimitedService } from '../limited-service.ts'

interface Batch {
  /** One step for each. They run at once. */
  readonly keys: readonly string[]
  /** The first attempts ask to be retried after this time. */
  readonly retryMs?: number | undefined
}

const tenants = ['ada', 'bob', 'eve']
const floodSize = 16

export function simulateLimits(fixture: Fixture): Promise<void> {
  return new LimitScenario(fixture).run()
}

class LimitScenario {
  readonly #fixture: Fixture
  readonly #bank: LimitedService
  readonly #workflow: Workflow<Batch, void>
  /** By the id of the job. */
  readonly #onJobDone = new Map<string, () => void>()
  /** By idempotency key. */
  readonly #retryAtMs = new Map<string, number>()

  constructor(fixture: Fixture) {
    this.#fixture = fixture
    this.#bank = new LimitedService(fixture)
    this.#workflow = fixture.define('batch', this.#runBatch)
    const options = {
      limit: this.#bank.limit,
      maxAttempts: 100,
      backoff: { minMs: 50, maxMs: 500 },
    }
    const handler = fromContext(
      (ctx) =>
        async ({ fencingToken, payload }: Run<[string, string]>) => {
          const [[id, key], uses] = [payload, ownApplication.create(ctx)]
          await this.#bank.serve({ fencingToken, uses }, key, () => sleep(400, ctx.clock))
          this.#onJobDone.get(id)!()
        },
    )
    fixture.modules.push(schedule('statement', options, handler))
  }

  async run(): Promise<void> {
    const fixture = this.#fixture
    const { chance } = fixture
    await fixture.start()
    await fixture.spread(10, 7000, (index) => {
      if (chance.happens(0.3)) return this.#runJob(`job-${index}`, chance.pick(tenants))
      const keys = Array.from({ length: chance.integer(1, 3) }, () => chance.pick(tenants))
      const retryMs = chance.pick([undefined, undefined, 1500])
      return this.#complete(`batch-${index}`, { keys, retryMs }, chance.happens(0.25))
    })
    await fixture.waitForCalm()
    await this.#flood()
  }

  readonly #runBatch = async (flow: SimulatedFlow, { keys, retryMs }: Batch): Promise<void> => {
    const [{ services }, bank, { id }] = [this.#fixture, this.#bank, flow]
    const steps = keys.map((key, index) =>
      flow.step(
        'charge',
        (step) => bank.serve(step, key, () => this.#charge(step, id, index, retryMs)),
        {
          limit: bank.limit,
          key,
          timeoutMs: 5000,
          compensate: (step) => bank.serve(step, key, () => services.undo(step, id, `${index}`)),
        },
      ),
    )
    await Promise.all(steps)
  }

  async #charge(
    step: Step<Application>,
    id: string,
    index: number,
    retryMs?: number,
  ): Promise<void> {
    const fixture = this.#fixture
    const { nowMs } = fixture.world
    if (retryMs !== undefined && step.attempt === 1) {
      // A fault may lose this outcome. Clocks are read in whole ms.
      if (nowMs >= calmMs) this.#retryAtMs.set(step.idempotencyKey, nowMs + retryMs - 5)
      throw retryAfter(retryMs)
    }
    const retryAtMs = this.#retryAtMs.get(step.idempotencyKey) ?? 0
    fixture.check(nowMs >= retryAtMs, 'a retry waits as long as the step has asked', id, retryAtMs)
    // A long call holds its permit across a change of the leader.
    const isLong = !fixture.world.isCalm && fixture.chance.happens(0.25)
    await sleep(isLong ? 4000 : 300, step.uses.clock)
    const hasTimedOut = isSetteeError(step.signal.reason, 'SETTEE_WORKFLOW_TIMEOUT')
    fixture.check(!hasTimedOut, 'the wait for a permit does not count towards the timeout', id)
    await fixture.services.apply(step, id, `${index}`)
  }

  async #runJob(id: string, key: string): Promise<void> {
    const done = new Promise<void>((resolve) => this.#onJobDone.set(id, resolve))
    await this.#fixture.call(id, 'enqueue', (_, { jobs }) =>
      jobs.enqueue('statement', [id, key], { id, limitKey: key }),
    )
    await this.#fixture.call(id, 'the job', () => done)
  }

  async #complete(id: string, batch: Batch, cancels = false): Promise<void> {
    const [fixture, workflow] = [this.#fixture, this.#workflow]
    await fixture.call(id, 'start', ({ start }) => start(workflow, batch, { id }))
    if (cancels) {
      await fixture.world.pause(2000)
      await fixture.attempt(id, 'cancel', ({ cancel }) => cancel(workflow, id))
    }
    const { error } = await fixture.attempt(id, 'result', ({ result }) => result(workflow, id))
    const isCancelled = cancels && error?.details['verdict'] === 'cancelled'
    const expected = isCancelled ? [] : batch.keys.map((_, index) => `${index}`).sort()
    fixture.checkEqual(fixture.services.listKept(id), expected, 'each limited step runs', id)
  }

  async #flood(): Promise<void> {
    const [fixture, bank] = [this.#fixture, this.#bank]
    const { concurrency = Infinity, perKey = Infinity, perSecond } = bank.limit
    bank.calmPeak = 0
    const flooding = this.#complete('flood', { keys: Array<string>(floodSize).fill('ada') })
    await fixture.sleep(300)
    const callCount = bank.calls.length
    await Promise.all([flooding, this.#complete('small', { keys: ['bob'], retryMs: 2000 })])
    const overtakingCount = bank.calls.slice(callCount).findIndex(({ key }) => key === 'bob')
    // A round of permits can be on its way while the start is stored.
    fixture.check(
      overtakingCount <= 2 * concurrency + 1,
      'keys are served in turn',
      'bank',
      bank.limit,
    )
    const isUsed = perSecond !== undefined || bank.calmPeak >= Math.min(concurrency, perKey)
    fixture.check(isUsed, 'no permit is lost', 'bank', bank.limit)
  }
}
