/** Deliberate bugs, each with the invariant that it must break. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

const selector = 'server/database/server-selector'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['cluster'], {
  'borrowed-fence': ['core/member', 'engine.append(fence,', 'engine.append(await engine.readLease(0),', { breaks: 'one writer for each epoch' }],
  'doubt-ends-by-reading': ['core/member', "lead')\n    const claimedLease = await this.#claim(view)", "lead')\n    const claimedLease = view", { breaks: 'nothing acknowledged is lost' }],
  'follows-to-the-end': ['core/member', 'view.last - 1', 'view.last', { breaks: 'followers show only what is durable' }],
  'confirms-by-lease': ['server/journal/shared-journal', 'this.#outbox.next(0)', 'if (this.isCurrent) return done()\nthis.#outbox.next(0)', { breaks: 'a replaced leader confirms nothing' }],
  'lease-from-answer': ['core/member', '= sentMs + this', '= this.#ports.now() + this', { breaks: 'at most one leader is current', knownSeeds: [94] }],
  'ignores-beats': ['core/member', ' ${view.beat} ', ' ', { breaks: 'a healthy leader stays' }],
  'never-resigns': ['core/member', 'await engine.resign(fence)', '', { breaks: 'a takeover is in time' }],
  'never-behind': ['core/member', 'this.#ports.isBehind()', 'false', { breaks: 'a node that is behind lets others lead' }],
  'last-batch-waits': ['core/member', 'view.acknowledged,', '', { breaks: 'all converge' }],
  'no-watermark': ['server/journal/shared-journal', 'watermark?.open(this.secret) ??', '', { breaks: 'a loss is reported', knownSeeds: [12] }],
  'forgets-terms': ['core/checkpoint', 'term.sum !== watermark.term', 'false', { breaks: 'a loss is reported', knownSeeds: [95] }],
  'dropped-is-lost': ['core/reading', 'watermark.number >= first', 'true', { breaks: 'no false alarm' }],
  'checkpoint-outlives-doubt': ['core/member', 'this.nextCheckpoint = undefined', '', { breaks: 'the checkpoint is complete', knownSeeds: [14] }],
  'drops-no-batches': ['core/checkpoint', 'first < number', 'false', { breaks: 'the log is bounded' }],
  'stop-waits': ['server/journal/shared-journal', 'Promise.race([work, promise])', 'work', { breaks: 'a stop ends', knownSeeds: [13] }],
  'checkpoint-is-ahead': ['server/journal/checkpoints', 'if (!this.needsDurableState) this', 'this', { breaks: 'followers show only what is durable' }],
  'lingers-for-ever': ['server/journal/shared-journal', '() => this.expedite())', '() => {})', { breaks: 'every call is answered', knownSeeds: [211] }],
  'forgets-waiters': ['server/journal/shared-journal', 'done(notLeader())', 'void done', { breaks: 'every call is answered' }],
  'rejoin-is-a-start': ['core/member', 'succession?.onLead()', '', { breaks: 'only a new process asks', knownSeeds: [9] }],
  'displaced-never-returns': ['core/succession', 'rank * this.#stepMs', 'rank * this.limitMs', { breaks: 'a displaced process returns', knownSeeds: [9] }],
  // The fence of the tables, and the choice of the server.
  'fence-keeps-first-epoch': ['server/journal/shared-journal', 'epoch: this.#seenEpoch', 'epoch: this.epoch', { breaks: 'the leader can use its tables', morePatches: [
    ['core/write-fence', 'lease.leader === fence.leader', 'lease.leader === fence.leader && lease.epoch === fence.epoch']] }],
  'connects-to-first-host': [selector, 'const isDirect =', `
    for (const host of current && !this.#silentHosts.has(current.host) ? this.#ports.hosts.keys() : []) {
      const { session } = await this.#attempt(host)
      if (session && (host !== current.host || session.serverId === current.id)) return session
    }
    const isDirect =`, { breaks: 'no write reaches an old primary', knownSeeds: [35], morePatches: [
    ['server/database/loan', 'session.serverId !== selector.serverId', 'false'],
    ['core/write-fence', "lease.loss !== '' || lease.epoch < fence.epoch || lease.last < fence.last", 'false']] }],
  'newest-batch-is-proof': ['core/primary', 'last - 1)', 'last)', { breaks: 'no write reaches an old primary', knownSeeds: [501] }],
  'newest-renewal-is-proof': ['core/primary', 'beat: beat - 1', 'beat', { breaks: 'no write reaches an old primary', knownSeeds: [308] }],
  'journals-prove-nothing': ['core/primary', 'return own.beat <', 'return false && own.beat <', { breaks: 'the current primary is recognised', knownSeeds: [26], morePatches: [
    ['core/primary', 'other.number >= own.first', 'false']] }],
  'equal-means-first-host': [selector, 'complete.length === 1 ?', 'complete.length > 0 ?', { breaks: 'no write reaches an old primary', knownSeeds: [18] }],
  'uses-outdated-host': [selector, 'await hasReached(reader, this.progress)', 'true', { breaks: 'no write reaches an old primary', knownSeeds: [18] }],
  'forgets-standbys': [selector, ' || this.#standbyHosts.has(host)', '', { breaks: 'a promoted standby is used' }],
  'never-reviews': ['server/database/monitor', 'this.#start(this.#reviewHosts)', '', { breaks: 'a second primary is reported', knownSeeds: [26] }],
  'conflict-never-ends': [selector, 'if (hosts.length > 1) this.#conflict = undefined', '', { breaks: 'the report of a second primary ends', knownSeeds: [26], morePatches: [
    [selector, 'ageMs < conflictMemoryMs', 'true']] }],
  'fence-ignores-leader': ['core/write-fence', 'lease.leader === fence.leader', 'true', { breaks: 'a row with a reference exists', knownSeeds: [215] }],
  'read-ignores-leader': ['server/engine/table-database', 'return this.#checkLeases(query, [this], true)', "return this.#isRead ? Promise.resolve() : this.#checkLeases(query, [this], true)", { breaks: 'no row is falsely reported as missing', knownSeeds: [16], morePatches: [
    ['server/engine/table-database', 'readonly #options: TableOptions', 'readonly #options: TableOptions\n#isRead = false'],
    ['server/engine/table-database', 'await this.#owner.load()', "this.#isRead = purpose === 'read'"]] }],
})
