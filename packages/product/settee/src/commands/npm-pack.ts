/** Runs `npm pack`, and reports its progress. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { cliError } from '@settee/boot/internal/cli'

/** How much of npm's output is kept for the error, in UTF-16 units. */
const outputLimitLength = 16_384
/** How `scripts/lifecycle.js` announces a step of the build. */
const stepLine = /^\[\d+\/\d+\] /
const reminderIntervalMs = 10_000

/** @throws SETTEE_CLI_PACK_FAILED. */
export function npmPack(
  cwd: string,
  specs: readonly string[],
  destination: string,
  onProgress: (message: string) => void,
): Promise<void> {
  const isWindows = process.platform === 'win32'
  const child = spawn(isWindows ? 'npm.cmd' : 'npm', ['pack', ...specs], {
    cwd,
    env: {
      ...process.env,
      npm_config_pack_destination: destination,
      npm_config_loglevel: 'error',
      // Overrides the user's setting, because a checkout is built by its scripts.
      npm_config_ignore_scripts: 'false',
      npm_config_foreground_scripts: 'true',
    },
    stdio: ['ignore', 'ignore', 'pipe'],
    shell: isWindows,
  })
  const stopChild = (): void => void child.kill()
  process.once('exit', stopChild)
  let output = ''
  const startedMs = performance.now()
  const reminder = setInterval(() => {
    onProgress(
      `        still running after ${Math.round((performance.now() - startedMs) / 1000)} s`,
    )
  }, reminderIntervalMs)
  createInterface({ input: child.stderr }).on('line', (line) => {
    if (stepLine.test(line)) {
      onProgress(`  ${line}`)
      reminder.refresh()
    } else {
      output = `${output}${line}\n`.slice(-outputLimitLength)
    }
  })
  return new Promise<void>((resolve, reject) => {
    const fail = (text: string, cause?: unknown): void => {
      const [firstLine] = text.trim().split('\n')
      const message = `"npm pack" failed in ${cwd}: ${firstLine}`
      reject(cliError('SETTEE_CLI_PACK_FAILED', message, { cause, details: { output: text } }))
    }
    child.once('error', (error) => fail(error.message, error))
    child.once('close', (code, signal) => {
      if (code === 0) resolve()
      // Ctrl-C reaches both processes, and Node may report the child's end before our own signal.
      else if (signal === 'SIGINT') process.kill(process.pid, signal)
      else fail(output || `it exited with code ${code}`)
    })
  }).finally(() => {
    clearInterval(reminder)
    process.off('exit', stopChild)
  })
}
