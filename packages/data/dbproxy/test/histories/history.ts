/** What the clients of one seed did and saw, and the checks of it. Times are `performance.now()`. */

/** `unknown`: the response was lost, or reported that the outcome is in doubt. */
export type Outcome = 'acknowledged' | 'refused' | 'unknown'

export interface Write {
  readonly id: number
  outcome: Outcome
  /** When the client sent the statement that commits, and when that had ended. */
  committingAt: number
  endedAt: number
}

export interface Transfer extends Write {
  readonly legs: readonly (readonly [owner: number, amount: number])[]
}

export interface Payment extends Write {
  readonly reference: string
  isDuplicate: boolean
}

/** What must come from one snapshot: a statement, or a whole REPEATABLE READ transaction. */
export interface View {
  readonly description: string
  readonly beganAt: number
  readonly endedAt: number
  /** The accounts whose entries it has read. */
  readonly owners: readonly number[]
  readonly entries: readonly (readonly [owner: number, transfer: number, amount: number])[]
  /** Sums of all balances. */
  readonly totals: readonly number[]
  readonly balances?: readonly (readonly [owner: number, money: number])[]
}

export interface History {
  readonly transfers: Transfer[]
  readonly payments: Payment[]
  readonly notes: Write[]
  readonly views: View[]
}

/** The rows of the shards when all work has ended. */
export interface FinalState {
  readonly view: View
  readonly payments: readonly (readonly [id: number, reference: string])[]
  readonly notes: readonly number[]
  readonly credit: number
  /** The columns of `note`, for each shard. */
  readonly columns: readonly string[]
  readonly expectedColumns: string
}

export const owners = [1, 2, 3, 4, 101, 102, 103, 104]
export const openingBalance = 1000

export class Violation extends Error {
  readonly invariant: string

  constructor(invariant: string, detail: string) {
    super(`${invariant}: ${detail}`)
    this.invariant = invariant
  }
}

export function check(holds: boolean, invariant: string, detail: string): void {
  if (!holds) throw new Violation(invariant, detail)
}

export function checkHistory(history: History, final: FinalState): void {
  const views = [...history.views, final.view]
  for (const view of views) checkView(view, history.transfers)
  checkOneOrder(views, history.transfers)
  checkStored(
    'payment',
    history.payments,
    final.payments.map(([id]) => id),
  )
  checkStored('note', history.notes, final.notes)
  const references = final.payments.map(([, reference]) => reference.toLowerCase())
  check(new Set(references).size === references.length, 'unique key', references.join())
  for (const { reference } of history.payments.filter((one) => one.isDuplicate))
    check(references.includes(reference.toLowerCase()), 'false duplicate', reference)
  check(final.credit >= 0, 'serializable', `two withdrawals have left ${final.credit}`)
  const { columns, expectedColumns } = final
  check(
    columns.every((one) => one === expectedColumns),
    'schema change',
    `${columns.join(' | ')}, not ${expectedColumns}`,
  )
}

function checkView(view: View, transfers: readonly Transfer[]): void {
  const { description, entries, beganAt, endedAt } = view
  for (const total of view.totals)
    check(total === owners.length * openingBalance, 'atomic read', `${description} sums ${total}`)
  const seen = Map.groupBy(entries, ([, transfer]) => transfer)
  for (const { id, legs, outcome, committingAt, endedAt: committedAt } of transfers) {
    const legCount = legs.filter(([owner]) => view.owners.includes(owner)).length
    const seenCount = seen.get(id)?.length ?? 0
    const what = `${description} sees ${seenCount} of ${legCount} entries of the ${outcome} transfer ${id}`
    check(seenCount === 0 || seenCount === legCount, 'atomic read', what)
    if (outcome === 'refused' || committingAt > endedAt) check(seenCount === 0, 'dirty read', what)
    if (outcome === 'acknowledged' && committedAt < beganAt)
      check(seenCount === legCount, 'visible commit', what)
  }
  for (const [owner, money] of view.balances ?? []) {
    const change = entries.reduce((sum, [one, , amount]) => sum + (one === owner ? amount : 0), 0)
    const what = `${description} sees ${money} on account ${owner}, and entries for ${change}`
    check(money === openingBalance + change, 'balance', what)
  }
}

/** No two snapshots see transfers across shards in opposite orders. */
function checkOneOrder(views: readonly View[], transfers: readonly Transfer[]): void {
  const isCrossing = ({ legs }: Transfer): boolean => legs[0]![0] < 100 !== legs[1]![0] < 100
  const crossing = new Set(transfers.filter(isCrossing).map(({ id }) => id))
  const sets = views
    .filter((view) => view.owners.length === owners.length)
    .map(({ entries }) => new Set(entries.map(([, id]) => id)).intersection(crossing))
    .toSorted((one, other) => one.size - other.size)
  for (const [at, set] of sets.slice(1).entries())
    check(sets[at]!.isSubsetOf(set), 'one order', `${[...sets[at]!].join()} and ${[...set].join()}`)
}

function checkStored(table: string, writes: readonly Write[], storedIds: readonly number[]): void {
  for (const { id, outcome } of writes) {
    const count = storedIds.filter((one) => one === id).length
    const isRight =
      outcome === 'unknown' ? count <= 1 : count === Number(outcome === 'acknowledged')
    check(isRight, 'stored rows', `the ${outcome} ${table} ${id} is stored ${count} times`)
  }
}
