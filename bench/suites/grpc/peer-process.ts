/** Serves the echo with one system, and calls other servers with it. The argument names its file. */
import { measure, reportReady, type Figures, type Workload } from '@settee/bench'
import { cpuUsOf } from '@settee/bench/usage'
import type { System } from './system.ts'

export interface Ready {
  readonly port: number
  readonly version: string
}

export type Turn = Required<Pick<Workload, 'inFlight' | 'warmUpMs' | 'durationMs'>>

const { system } = (await import(`./${process.argv[2]}.ts`)) as { system: System }
const callers = new Map<number, Workload['start']>()

/** @param pid the process whose CPU time is counted; null for this one. */
async function measureTurn(port: number, turn: Turn, pid: number | null): Promise<Figures> {
  if (!callers.has(port)) callers.set(port, await system.connect(port))
  const processes = pid === null ? [] : [{ cpuUs: () => Promise.resolve(cpuUsOf(pid)) }]
  const workload = { ...turn, start: callers.get(port)!, processes, ownCpu: pid === null }
  return measure(workload, { quick: false })
}

const ready: Ready = { port: await system.serve(), version: system.version }
reportReady(ready, { measure: measureTurn })
