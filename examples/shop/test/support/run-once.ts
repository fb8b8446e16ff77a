/** Runs `npm start -- --once` as a new user would, with few purchases. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { isolateCommand } from '@settee/interop/network'

const main = fileURLToPath(new URL('../../src/main.ts', import.meta.url))

interface Run {
  readonly code: number
  readonly output: string
  readonly errors: string
}

export function runOnce(options: string): Promise<Run> {
  const command = [process.execPath, '--disable-warning=ExperimentalWarning', main]
  command.push('--once', '--purchases', '60', ...options.split(' '))
  // As root, `--nodes` adds a network interface. A Chromium in the same network namespace, such as
  // that of a console test, would abort its requests with ERR_NETWORK_CHANGED.
  const addsInterface = command.includes('--nodes') && process.getuid?.() === 0
  const [program, ...args] = addsInterface ? isolateCommand(command) : command
  return new Promise((resolve) => {
    execFile(program!, args, (error, output, errors) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? -1), output, errors }),
    )
  })
}
