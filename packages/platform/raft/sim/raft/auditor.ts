/** Checks the safety of one group, from its messages, its state machines and its clients' calls. */
import { isDeepStrictEqual } from 'node:util'
import { checkLinearizability } from '@settee/test-support/linearizability/check'
import {
  registerModel,
  type RegisterOperation,
} from '@settee/test-support/linearizability/registers'
import type { Entry, MemberId, Message } from '../../src/core/types.ts'
import { initialState, type State } from './state.ts'
import type { World } from '@settee/sim/raft/world'

export class GroupAuditor {
  /** The state after the newest command that any member has applied. */
  latest: State = initialState
  /** The calls of the clients, by command id. */
  readonly history = new Map<number, RegisterOperation>()
  readonly #world: World
  readonly #name: string
  readonly #applied = new Map<number, { id: number; previous: State; state: State }>()
  readonly #indexById = new Map<number, number>()
  readonly #refusals = new Map<number, string>()
  readonly #leaders = new Map<number, MemberId>()
  /** The candidate by term and voter. */
  readonly #votes = new Map<string, MemberId>()
  #firstVoters: string | undefined

  constructor(world: World, name: string) {
    this.#world = world
    this.#name = name
  }

  onSent({ from, to, term, body }: Message): void {
    if (body.type === 'append' && body.previousIndex === 0) this.#checkFirstEntry(body.entries[0])
    if (body.type === 'append' || body.type === 'heartbeat') {
      const leader = this.#leaders.get(term)
      if (leader === from) return
      if (leader !== undefined)
        this.#fail('one leader per term', `${leader} and ${from} in ${term}`)
      this.#leaders.set(term, from)
      this.#world.count('elections')
      this.#world.note(`${this.#name}: ${from} leads in term ${term}`)
    } else if (body.type === 'vote' && body.isGranted && !body.isPreVote) {
      this.#addVote(from, term, to)
    } else if (body.type === 'requestVote' && body.kind !== 'pre-vote') {
      this.#addVote(from, term, from)
    }
  }

  onApplied(node: string, id: number, previous: State, state: State): void {
    const { index } = state
    const first = this.#applied.get(index)
    const expected = first ?? { id, previous: this.latest }
    if (
      id !== expected.id ||
      previous.index !== expected.previous.index ||
      index <= previous.index
    ) {
      this.#fail(
        'all members apply the same commands',
        `${node} applies command ${id} at ${index} after ${previous.index}, ` +
          `instead of command ${expected.id} after ${expected.previous.index}`,
      )
    }
    if (first !== undefined) return
    if (this.#indexById.has(id)) {
      const text = `command ${id} at ${this.#indexById.get(id)} and ${index}`
      this.#fail('no command is applied twice', text)
    }
    this.#applied.set(index, { id, previous, state })
    this.#indexById.set(id, index)
    this.latest = state
    this.#checkRefusal(id)
  }

  onRestored(node: string, previous: State, state: State): void {
    this.#world.count(previous.index === 0 ? 'snapshots loaded first' : 'snapshots loaded later')
    this.#world.note(`${this.#name}: ${node} loads the state at ${state.index}`)
    const expected = this.#applied.get(state.index)?.state ?? initialState
    if (isDeepStrictEqual(state, expected) && state.index >= previous.index) return
    const text = `${node} loads ${JSON.stringify(state)} after ${previous.index}`
    this.#fail('a snapshot equals the log', text)
  }

  onAcknowledged(id: number): void {
    if (!this.#indexById.has(id)) this.#fail('nothing acknowledged is lost', `command ${id}`)
  }

  onRefused(id: number, code: string): void {
    this.history.delete(id)
    this.#refusals.set(id, code)
    this.#checkRefusal(id)
  }

  checkHistory(): void {
    // Without the unanswered commands that no member has applied, the check is stricter and faster.
    const history = [...this.history]
      .filter(([id, { response }]) => response !== undefined || this.#indexById.has(id))
      .map(([, operation]) => operation)
    for (const { response } of history) {
      if (response === undefined) this.#world.count('unanswered commands that took effect')
    }
    const { kind, explanation } = checkLinearizability(registerModel, history)
    if (kind !== 'linearizable') this.#fail('the history is linearizable', explanation)
  }

  /** The directory's choice is the entry at index 1. With the founders, that entry lists them. */
  #checkFirstEntry(entry: Entry | undefined): void {
    const voters = entry?.configuration?.voters.toSorted().join()
    if (voters === undefined || voters === (this.#firstVoters ??= voters)) return
    this.#fail('a group starts once', `with ${this.#firstVoters} and with ${voters}`)
  }

  #checkRefusal(id: number): void {
    if (!this.#refusals.has(id) || !this.#indexById.has(id)) return
    const text = `command ${id} got ${this.#refusals.get(id)}, and is at ${this.#indexById.get(id)}`
    this.#fail('a refused command has no effect', text)
  }

  #addVote(voter: MemberId, term: number, candidate: MemberId): void {
    const earlier = this.#votes.get(`${term} ${voter}`) ?? candidate
    this.#votes.set(`${term} ${voter}`, candidate)
    if (earlier === candidate) return
    this.#fail('one vote per term', `${voter} votes for ${earlier} and ${candidate} in ${term}`)
  }

  #fail(invariant: string, text: string): void {
    this.#world.check(false, invariant, `${this.#name}: ${text}`)
  }
}
