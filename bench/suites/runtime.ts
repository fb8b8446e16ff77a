/**
 * `npm run bench -- runtime [grpc] [function] [memory] [workflow]`: the CPU time and memory of a runtime,
 * compared with an empty call to `@grpc/grpc-js` and a round trip to a worker. It needs Linux.
 */
import { casesOf, createReport, versionOf, type BenchOptions, type Row } from '@settee/bench'
import { installSettee } from '@settee/bench/installed'
import { measureFunction } from './runtime/function.ts'
import { measureGrpc } from './runtime/grpc.ts'
import { measureMemory } from './runtime/memory.ts'
import type { Setup } from './runtime/processes.ts'
import { measureWorkflow } from './runtime/workflow.ts'

const cases: Readonly<Record<string, (setup: Setup) => Promise<void>>> = {
  grpc: measureGrpc,
  function: measureFunction,
  memory: measureMemory,
  workflow: measureWorkflow,
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('runtime', options)
  const names = casesOf(options, Object.keys(cases))
  const [project, version] = [installSettee('runtime'), await versionOf('settee')]
  for (const name of names) {
    await using stack = new AsyncDisposableStack()
    await cases[name]!({ stack, report, options, project, version })
  }
  return report.rows()
}
