/**
 * The case `workflow`: three activities in series with Dapr's JavaScript SDK. The CPU time of the
 * runtime and the control plane is compared with the whole CPU time of Settee's own three steps.
 */
import { startProcess, type Figures } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { installWorkflowSdk, sdkVersion } from '@settee/interop/runtime-workflow-sdk'
import type { Load } from '../workflow/application.ts'
import { startSystem } from '../workflow/systems.ts'
import { startControlPlane, startRuntime, type Setup } from './processes.ts'

const maxRatio = 3
const warmUp = { inFlight: 32, warmUpMs: 8000, durationMs: 0 }
const turn = { warmUpMs: 500, durationMs: 3000 }
const quickTurn = { warmUpMs: 200, durationMs: 500 }

export async function measureWorkflow(setup: Setup): Promise<void> {
  const { stack, report, options, version } = setup
  const [folder, server] = [await installWorkflowSdk(), await startControlPlane(setup)]
  // The application of Settee's own workflow exports no traces either.
  const runtime = await startRuntime(setup, server.url, [
    '--app-id=bench',
    '--observe.traces=false',
  ])
  const words = [folder, runtime.grpcPort, runtime.pid, server.pid].map(String)
  const sdk = stack.adopt(
    await startProcess(new URL('workflow-process.ts', import.meta.url), words),
    (one) => one.stop(),
  )
  const own = await startSystem(stack, 'settee')
  const contestants = [
    {
      label: { system: `runtime for @dapr/dapr ${sdkVersion}`, version, ours: true },
      measure: (load: Load) => sdk.ask<Figures>('measure', load),
    },
    {
      label: { system: "settee's own workflow", version, ours: false },
      async measure(load: Load): Promise<Figures> {
        const all = await own.application.ask<Figures>('measure', 0, load)
        // A report compares only the metrics that both systems have.
        const { roundTripsPerOp: _roundTrips, flushesPerOp: _flushes, ...figures } = all
        return figures
      },
    },
  ]
  for (const { measure } of options.quick ? [] : contestants) await measure(warmUp)
  for (const inFlight of [32, 1]) {
    const load = { inFlight, ...(options.quick ? quickTurn : turn) }
    const title = `workflow, ${inFlight} in flight`
    for (const [{ label }, rounds] of await inTurns(contestants, options, (one) =>
      one.measure(load),
    ))
      addRounds(report, { ...label, case: title }, rounds)
    const [dapr, native] = report
      .rows()
      .filter((row) => row.case === title && row.metric === 'cpuUsPerOp')
    const ratio = (dapr!.value / native!.value).toPrecision(2)
    console.log(
      `target ${report.name}, ${title}: ${ratio} times the CPU time of Settee's own; at most ${maxRatio}`,
    )
  }
}
