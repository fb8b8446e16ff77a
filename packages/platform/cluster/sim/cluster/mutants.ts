/** Deliberate bugs, each with the invariant that it must break. */
import { importWith, type PlantedBug, type SimulateSeed } from '@settee/sim/planted-bug'

/** The file is relative to `src`, without its extension. */
type Patch = readonly [file: string, from: string, to: string]
type Mutant = readonly [...Patch, invariant: string, ...furtherPatches: Patch[]]

const folder = 'packages/platform/cluster/'
const selector = 'server/database/server-selector'

// prettier-ignore
export const mutants: Readonly<Record<string, Mutant>> = {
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
  // The fence of the tables, and the choice of the server.
  'fence-keeps-first-epoch': ['server/journal/shared-journal', 'epoch: this.#seenEpoch', 'epoch: this.epoch', 'the leader can use its tables',
    ['core/write-fence', 'lease.leader === fence.leader', 'lease.leader === fence.leader && lease.epoch === fence.epoch']],
  'connects-to-first-host': [selector, 'const isDirect =', `
    for (const host of current && !this.#silentHosts.has(current.host) ? this.#ports.hosts.keys() : []) {
      const { session } = await this.#attempt(host)
      if (session && (host !== current.host || session.serverId === current.id)) return session
    }
    const isDirect =`, 'no write reaches an old primary',
    ['server/database/loan', 'session.serverId !== selector.serverId', 'false'],
    ['core/write-fence', "lease.loss !== '' || lease.epoch < fence.epoch || lease.last < fence.last", 'false']],
  'newest-batch-is-proof': ['core/primary', 'last - 1)', 'last)', 'no write reaches an old primary'],
  'newest-renewal-is-proof': ['core/primary', 'beat: beat - 1', 'beat', 'no write reaches an old primary'],
  'journals-prove-nothing': ['core/primary', 'return own.beat <', 'return false && own.beat <', 'the current primary is recognised',
    ['core/primary', 'other.number >= own.first', 'false']],
  'equal-means-first-host': [selector, 'complete.length === 1 ?', 'complete.length > 0 ?', 'no write reaches an old primary'],
  'uses-outdated-host': [selector, 'await hasReached(reader, this.progress)', 'true', 'no write reaches an old primary'],
  'forgets-standbys': [selector, ' || this.#standbyHosts.has(host)', '', 'a promoted standby is used'],
  'never-reviews': ['server/database/monitor', 'this.#start(this.#reviewHosts)', '', 'a second primary is reported'],
  'conflict-never-ends': [selector, 'if (hosts.length > 1) this.#conflict = undefined', '', 'the report of a second primary ends',
    [selector, 'ageMs < conflictMemoryMs', 'true']],
  'fence-ignores-leader': ['core/write-fence', 'lease.leader === fence.leader', 'true', 'a row with a reference exists'],
  'read-ignores-leader': ['server/engine/table-database', 'return this.#checkLease(query, true)', "return this.#isRead ? Promise.resolve() : this.#checkLease(query, true)", 'no row is falsely reported as missing',
    ['server/engine/table-database', 'readonly #options: TableOptions', 'readonly #options: TableOptions\n#isRead = false'],
    ['server/engine/table-database', 'await this.#owner.load()', "this.#isRead = purpose === 'read'"]],
}

/** @param name undefined: the code as it is. */
export async function loadSimulation(name?: string): Promise<SimulateSeed> {
  const bug = name === undefined ? undefined : findBug(name)
  const [module] = await importWith(bug, [new URL('./simulate.ts', import.meta.url).href])
  return (module as { simulateSeed: SimulateSeed }).simulateSeed
}

function findBug(name: string): PlantedBug {
  if (!Object.hasOwn(mutants, name))
    throw new Error(`no mutant is called ${name}; there are ${Object.keys(mutants).join(', ')}`)
  const [firstFile, firstFrom, firstTo, , ...further] = mutants[name]!
  const patches: Patch[] = [[firstFile, firstFrom, firstTo], ...further]
  return {
    name,
    patches: patches.map(([file, from, to]) => ({ path: `${folder}src/${file}.ts`, from, to })),
    folders: [folder],
  }
}
