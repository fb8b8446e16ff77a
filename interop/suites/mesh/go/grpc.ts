/** Runs grpc-go's interop functions against its own server, through one and two sidecars. */
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { Report } from '@settee/interop/report'
import { sidecarPaths } from '../../../../packages/sidecars/mesh/test/differential/paths.ts'
import { buildGoProgram } from './programs.ts'

const run = promisify(execFile)
let program: string

export function build(): void {
  program = buildGoProgram('./grpc-interop')
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const names = (await run(program, ['list'])).stdout.trim().split('\n')
  assert.equal(names.length, 14)
  const server = spawn(program, ['server'], { stdio: ['pipe', 'pipe', 'inherit'] })
  stack.defer(() => void server.kill('SIGKILL'))
  const [line] = (await once(createInterface(server.stdout), 'line')) as [string]
  const [serverPort, version] = line.split(' ')
  report.peer('grpc-go', version!)
  for (const path of sidecarPaths.filter(({ hasTlsEnds }) => !hasTlsEnds)) {
    const port = await path.open(stack, { port: Number(serverPort), protocol: 'http2' })
    const group = report.group(`grpc-go, ${path.name}`)
    for (const name of names) {
      await group.check(name, async () => {
        await run(program, ['client', `127.0.0.1:${port}`, name], { timeout: 50_000 })
      })
    }
  }
}
