/**
 * Compares the package `grpc` with `@grpc/grpc-js` and with a bare `node:http2` program: a unary
 * echo of 128 bytes with a deadline, on one connection. The systems take turns.
 *
 *     server   the CPU time of each server, under the bare client
 *     client   the CPU time of each client, against the bare server
 */
import { casesOf, createReport, startProcess } from '@settee/bench'
import type { BenchOptions, Figures, NodeProcess, Row } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import type { Ready, Turn } from './grpc/peer-process.ts'

const files = { settee: 'settee', '@grpc/grpc-js': 'grpc-js', 'bare node:http2': 'bare' }
const maxServerRatio = 1.25

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('grpc', options)
  for (const side of casesOf(options, ['server', 'client'])) {
    await using stack = new AsyncDisposableStack()
    const start = async (file: string): Promise<NodeProcess> =>
      stack.adopt(
        await startProcess(new URL('grpc/peer-process.ts', import.meta.url), [file]),
        (child) => child.stop(),
      )
    const bare = await start('bare')
    const systems = []
    for (const [name, file] of Object.entries(files)) {
      const child = await start(file)
      const [client, server] = side === 'server' ? [bare, child] : [child, bare]
      const { port } = server.ready as Ready
      const pid = side === 'server' ? server.pid : undefined
      const measure = (turn: Turn): Promise<Figures> => client.ask('measure', port, turn, pid)
      if (!options.quick) await measure({ inFlight: 64, warmUpMs: 3000, durationMs: 0 })
      systems.push({ name, version: (child.ready as Ready).version, measure })
    }
    for (const inFlight of [64, 1]) {
      const turn = { inFlight, warmUpMs: 200, durationMs: 800 }
      const all = await inCountedTurns(systems, options.quick ? 1 : 5, (one) => one.measure(turn))
      const title = `${side}, ${inFlight} in flight`
      for (const [{ name, version }, rounds] of all)
        addRounds(report, { case: title, system: name, version, ours: name === 'settee' }, rounds)
    }
  }
  const rows = report.rows()
  const floor = rows.findLast(
    (row) => row.case === 'server, 64 in flight' && row.metric === 'cpuUsPerOp',
  )
  if (floor !== undefined) {
    const ratio = (1 / floor.ratio).toPrecision(3)
    console.log(
      `target grpc, ${floor.case}: ${ratio} times the bare server; at most ${maxServerRatio}`,
    )
  }
  return rows
}
