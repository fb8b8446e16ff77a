/** Runs workflow histories in a test cluster, whose handlers wait until the test ends them. */
import assert from 'node:assert/strict'
import { ByteWriter } from '@settee/wire/internal'
import { HandledRun, type Attempt, type Run } from '../../../src/client/run.ts'
import { writeSnapshot } from '../../../src/core/snapshot.ts'
import { decodeReply, type Effect } from '../../../src/histories/protocol/history.ts'
import type { WorkflowCheckpoint } from '../../../src/histories/protocol/history.ts'
import type { Call } from '../../../src/protocol/worker-api.ts'
import type { Signal } from '../../../src/histories/server/histories.ts'
import { createMachine } from '../../../src/server/machine.ts'
import type { SchedulerLimits } from '../../../src/server/scheduler.ts'
import { contentOf } from '../core/content.ts'
import { emptyCheckpoint } from '../core/core.ts'
import { TestCluster } from './cluster.ts'

export const job = 'workflow:order@1'
/** No worker runs this job. */
export const idleJob = 'workflow:idle@1'

export function callOf(id: string, payload = '[]', name = job): Call {
  return { job: name, id, payload, trace: '', at: 0, delayMs: 0, priority: 0 }
}

export function startOf(id: string, more: object = {}): Effect {
  return { kind: 'start', tag: id, job, id, payload: '[]', trace: '', isDetached: false, ...more }
}

export function signalOf(tag: string, id: string, more: object = {}): Effect {
  return { kind: 'signal', tag, job, id, signalId: tag, text: tag, isAction: false, ...more }
}

export class HistoryCluster {
  readonly cluster: TestCluster
  /** The newest attempt of each id. */
  readonly attempts = new Map<string, Attempt & { finish(): void }>()

  private constructor(cluster: TestCluster) {
    this.cluster = cluster
  }

  static async start(limits: Partial<SchedulerLimits> = {}): Promise<HistoryCluster> {
    const workflows = new HistoryCluster(
      await TestCluster.start({ rememberedCalls: 20_000, ...limits }),
    )
    const handler = (run: Run<unknown>) =>
      new Promise<void>((finish) => {
        const attempt = HandledRun.attemptOf(run)
        workflows.attempts.set(attempt.start.key, Object.assign(attempt, { finish }))
      })
    await workflows.cluster.addWorker('ann', {
      [job]: [{}, handler],
      'workflow:order@2': [{}, handler],
    })
    return workflows
  }

  get scheduler() {
    return this.cluster.scheduler
  }

  firingOf(id: string, name = job) {
    return this.scheduler.durables.firingOf(name, id)
  }

  tokenOf(id: string): number {
    return this.attempts.get(id)!.start.token
  }

  /** Replies are shown as `TAG KIND RESULT`. */
  signalsOf(id: string): string[] {
    return this.firingOf(id).history!.signals.map(({ text }) => {
      const reply = decodeReply(text)
      return reply ? `${reply.tag} ${reply.kind} ${reply.result}`.trim() : text
    })
  }

  async launch(id: string, payload?: string, signal?: Signal) {
    const verdict = await this.scheduler.histories.launch(callOf(id, payload), signal)
    await this.cluster.pass(0)
    return verdict
  }

  signal(id: string, signalId: string, text = signalId, isAction = false): Promise<boolean> {
    return this.scheduler.durables.signal({ job, id, signalId, text }, isAction)
  }

  async append(id: string, more: Partial<WorkflowCheckpoint>) {
    const { attempts } = this.scheduler.histories
    const receipt = await attempts.append('ann', this.tokenOf(id), this.#checkpointOf(id, more))
    await this.cluster.pass(0)
    return receipt
  }

  /** Ends the attempt. By default, it has seen all signals. */
  end(id: string, more: Partial<WorkflowCheckpoint> = {}): Promise<void> {
    const attempt = this.attempts.get(id)!
    attempt.checkpoint = this.#checkpointOf(id, more)
    attempt.finish()
    return this.cluster.pass(0)
  }

  async terminate(id: string, name = job): Promise<void> {
    const firing = this.firingOf(id, name).id
    await this.scheduler.writer.submit('cancel', { job: name, firing, isDeadOnly: false })
    await this.cluster.pass(0)
  }

  /** Checks that a snapshot, and a replay of the journal, both give the current state. */
  async checkRecovery(): Promise<void> {
    const { state, limits } = this.scheduler
    const content = contentOf(state)
    const writer = new ByteWriter()
    writeSnapshot(writer, state)
    const restored = createMachine(limits.rememberedCalls)
    restored.restore(writer.bytes())
    assert.ok(contentOf(restored.state) === content, 'a snapshot gives another state')
    await this.cluster.restart()
    assert.ok(contentOf(this.scheduler.state) === content, 'a replay gives another state')
    await this.cluster.pass(2500)
  }

  #checkpointOf(id: string, more: Partial<WorkflowCheckpoint>): WorkflowCheckpoint {
    const { entries, signals } = this.firingOf(id).history!
    const added = more.effects ? ['effects'] : []
    return {
      ...emptyCheckpoint,
      from: entries.length,
      entries: added,
      seen: signals.length,
      ...more,
    }
  }
}
