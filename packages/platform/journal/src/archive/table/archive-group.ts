/**
 * The archives of all modules and partitions that one node has in one database. They share a timer,
 * and what they ask for in the same turn becomes one read or one transaction.
 *
 * An archive whose head is locked is left out, and writes alone. So does every archive of a
 * transaction that has failed, even if it has committed: each change can be repeated.
 */
import type { Clock, Timer } from '@settee/kit/internal'
import type { Tables } from '../../tables/tables.ts'
import { changeHeads, type Change, type HeadOwner } from './change.ts'
import { selectHeads } from './head-rows.ts'

const intervalMs = 250
const maxArchivesAtOnce = 64
/** Servers before MySQL 8 and MariaDB 10.6 wait for the lock instead. */
const mysqlSkipLocked = '/*!80001 SKIP LOCKED */ /*M!100600 SKIP LOCKED */'

const groups = new WeakMap<object, WeakMap<Clock, ArchiveGroup>>()

export function groupOf({ pool }: Tables, clock: Clock): ArchiveGroup {
  const byClock = groups.get(pool) ?? new WeakMap<Clock, ArchiveGroup>()
  const group = byClock.get(clock) ?? new ArchiveGroup(clock)
  groups.set(pool, byClock.set(clock, group))
  return group
}

export class ArchiveGroup {
  /** Returns the text of the head; undefined if its row is missing. */
  readonly selectHead: (owner: HeadOwner) => Promise<string | undefined> = collect(selectTogether)
  /** Never rejects. @returns false if the caller must make the change alone. */
  readonly tryChange: (change: Change) => Promise<boolean> = collect(changeTogether)
  readonly #clock: Clock
  readonly #listeners = new Set<() => void>()
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `listener` four times a second, until the result is cancelled. */
  onInterval(listener: () => void): Timer {
    if (this.#listeners.size === 0) this.#timer = this.#clock.after(intervalMs, this.#onTimer)
    this.#listeners.add(listener)
    return {
      cancel: () => {
        this.#listeners.delete(listener)
        if (this.#listeners.size === 0) this.#timer?.cancel()
      },
    }
  }

  readonly #onTimer = (): void => {
    this.#timer = this.#clock.after(intervalMs, this.#onTimer)
    for (const listener of this.#listeners) listener()
  }
}

function selectTogether(owners: readonly HeadOwner[]): Promise<(string | undefined)[]> {
  const keys = owners.map(({ key }) => key)
  return selectHeads(owners[0]!.database.query, keys)
}

async function changeTogether(changes: readonly Change[]): Promise<boolean[]> {
  // A partition that has started again may meet its former archive, which has the same head.
  const distinct = [...new Map(changes.map((one) => [one.owner.key.join('\n'), one])).values()]
  const skip = distinct[0]!.owner.database.dialect === 'mysql' ? mysqlSkipLocked : 'SKIP LOCKED'
  const made: readonly Change[] =
    distinct.length > 1 ? await changeHeads(distinct, `FOR UPDATE ${skip}`).catch(() => []) : []
  return changes.map((one) => made.includes(one))
}

/** Returns a function whose calls of one turn become one call of `run`. */
function collect<Request, Result>(
  run: (requests: readonly Request[]) => Promise<Result[]>,
): (request: Request) => Promise<Result> {
  let open: { readonly requests: Request[]; readonly results: Promise<Result[]> } | undefined
  return async (request) => {
    if (open === undefined || open.requests.length === maxArchivesAtOnce) {
      const requests: Request[] = []
      const results = new Promise((resolve) => setImmediate(resolve)).then(() => {
        open = undefined
        return run(requests)
      })
      open = { requests, results }
    }
    const position = open.requests.push(request) - 1
    return (await open.results)[position]!
  }
}
