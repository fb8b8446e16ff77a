/** Finds the load of a benchmark, and chooses its workloads and cases from the command's words. */
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { casesOf } from '../harness.ts'
import type { Case, Load, Workload } from './load.ts'

export interface Plan {
  /** The name of the benchmark. */
  readonly name: string
  readonly workloadName: string
  readonly workload: Workload
  /** The cases to measure. */
  readonly cases: readonly Case[]
}

const loadsFolder = join(import.meta.dirname, '../../loads')

export function listLoads(): string[] {
  return globSync('*.ts', { cwd: loadsFolder })
    .map((file) => basename(file, '.ts'))
    .toSorted()
}

/** @param words name workloads, and numbers of operations in flight. */
export async function choosePlans(name: string, words: readonly string[]): Promise<Plan[]> {
  const names = listLoads()
  if (!names.includes(name)) {
    const problem = name === '' ? 'needs the name of a benchmark' : `has no load for "${name}"`
    throw new Error(`--against ${problem}; choose one of: ${names.join(', ')}`)
  }
  const url = pathToFileURL(join(loadsFolder, `${name}.ts`))
  const { workloads, usual } = ((await import(url.href)) as { load: Load }).load
  const workloadNames = Object.keys(workloads)
  const counts = Object.values(workloads).flatMap(({ cases }) => cases.map(wordOf))
  casesOf({ quick: false, cases: words }, [...workloadNames, ...new Set(counts)])
  const named = workloadNames.filter((one) => words.includes(one))
  const hasCount = counts.some((one) => words.includes(one))
  return (named.length > 0 ? named : (usual ?? workloadNames)).flatMap((workloadName) => {
    const workload = workloads[workloadName]!
    const cases = workload.cases.filter((one) => !hasCount || words.includes(wordOf(one)))
    if (cases.length === 0 && named.length > 0) {
      const own = workload.cases.map(wordOf).join(', ')
      throw new Error(`"${workloadName}" runs only with this many in flight: ${own}`)
    }
    return cases.length > 0 ? [{ name, workloadName, workload, cases }] : []
  })
}

function wordOf({ inFlight }: Case): string {
  return String(inFlight)
}
