/** Deliberate bugs, each with the invariant that it must break. */
import { importSimulation, type SimulateSeed } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: Readonly<Record<string, readonly [file: string, from: string, to: string, invariant: string]>> = {
  'borrowed-fence': ['core/member', 'engine.append(fence,', 'engine.append(await engine.readLease(0),', 'one writer for each epoch'],
  'doubt-ends-by-reading': ['core/member', "lead')\n    const claimedLease = await this.#claim(view)", "lead')\n    const claimedLease = view", 'nothing acknowledged is lost'],
  'follows-to-the-end': ['core/member', 'view.last - 1', 'view.last', 'followers show only what is durable'],
  'confirms-by-lease': ['server/journal/shared-journal', 'this.#outbox.next(0)', 'if (this.isCurrent) return done()\nthis.#outbox.next(0)', 'a replaced leader confirms nothing'],
  'lease-from-answer': ['core/member', '= sentMs + this', '= this.#ports.now() + this', 'at most one leader is current'],
  'ignores-beats': ['core/member', ' ${view.beat} ', ' ', 'a healthy leader stays'],
  'never-resigns': ['core/member', 'await engine.resign(fence)', '', 'a takeover is in time'],
  'never-behind': ['core/member', 'this.#ports.isBehind()', 'false', 'a node that is behind lets others lead'],
  'last-batch-waits': ['core/member', 'view.acknowledged,', '', 'all converge'],
  'no-watermark': ['server/journal/shared-journal', 'watermark?.open(this.secret) ??', '', 'a loss is reported'],
  'forgets-terms': ['core/checkpoint', 'term.sum !== watermark.term', 'false', 'a loss is reported'],
  'dropped-is-lost': ['core/reading', 'watermark.number >= first', 'true', 'no false alarm'],
  'checkpoint-outlives-doubt': ['core/member', 'this.nextCheckpoint = undefined', '', 'the checkpoint is complete'],
  'drops-no-batches': ['core/checkpoint', 'first < number', 'false', 'the log is bounded'],
  'stop-waits': ['server/journal/shared-journal', 'Promise.race([work, promise])', 'work', 'a stop ends'],
  'checkpoint-is-ahead': ['server/journal/checkpoints', 'if (!this.needsDurableState) this', 'this', 'followers show only what is durable'],
  'lingers-for-ever': ['server/journal/shared-journal', '() => this.expedite())', '() => {})', 'every call is answered'],
  'forgets-waiters': ['server/journal/shared-journal', 'done(notLeader())', 'void done', 'every call is answered'],
}

/** @param name undefined: the code as it is. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation('cluster', mutants, name)
}
