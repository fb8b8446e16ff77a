/** Reads how often processes have been woken, and how much they have sent and flushed. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'

/** Counts by an id that is stable between two readings, such as a thread or a connection. */
export type Counts = ReadonlyMap<string, number>

/** Sums what each id has counted since `before`. Ids that have disappeared are not included. */
export function growthOf(before: Counts, after: Counts): number {
  let sum = 0
  for (const [id, count] of after) sum += count - (before.get(id) ?? 0)
  return sum
}

export function childrenOf(pid: number): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((one) => Number.isInteger(one) && readStatus(`/proc/${one}`, 'PPid') === pid)
}

/** Returns how often each main thread, and each other thread, has slept and been woken. */
export function readWakeUps(pids: readonly number[]): { main: Counts; others: Counts } {
  const [main, others] = [new Map<string, number>(), new Map<string, number>()]
  for (const pid of pids) {
    for (const thread of unlessEnded(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const count = readStatus(`/proc/${pid}/task/${thread}`, 'voluntary_ctxt_switches')
      const counts = Number(thread) === pid ? main : others
      if (count !== undefined) counts.set(thread, count)
    }
  }
  return { main, others }
}

/** Returns the TCP segments with data that each open connection of the processes has sent. */
export function readSegments(pids: readonly number[]): Counts {
  const words = ['--tcp', '--info', '--processes', '--numeric', '--oneline', '--no-header']
  const lines = execFileSync('ss', words, { encoding: 'utf8', maxBuffer: 2 ** 26 }).split('\n')
  const counts = new Map<string, number>()
  for (const line of lines) {
    const [, addresses, pid, count] =
      /(\S+ +\S+) +users:.*?pid=(\d+).* data_segs_out:(\d+)/.exec(line) ?? []
    if (pids.includes(Number(pid))) counts.set(addresses!.replace(/ +/, ' '), Number(count))
  }
  return counts
}

export async function countJournalFlushes(httpUrl: string): Promise<number> {
  const text = await (await fetch(`${httpUrl}/metrics`)).text()
  const counts = [...text.matchAll(/^settee_journal_flush_seconds_count\S* (\S+)/gm)]
  if (counts.length === 0) throw new Error('the control plane reports no flushes')
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

function readStatus(folder: string, field: string): number | undefined {
  const status = unlessEnded(() => readFileSync(`${folder}/status`, 'utf8'))
  return status === undefined
    ? undefined
    : Number(new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(status)![1])
}

function unlessEnded<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) return undefined
    throw error
  }
}
