/** How the command talks to a person. */

/** Columns of a line: those of the terminal, 80 at least; 100 where it does not tell. */
export const lineWidth: number = Math.max(80, process.stdout.columns ?? 100)

export function print(text: string): void {
  process.stdout.write(`${text}\n`)
}

/** @param sentence what happened and what to do. */
export function fail(sentence: string): void {
  process.stderr.write(`settee: ${sentence}\n`)
}

/**
 * A reader that has gone, as in `settee help | true`, is no failure and must not end a server. Any
 * other lost output, as on a full disk, is reported and makes the exit code 1.
 */
export function handleOutputErrors(): void {
  process.stderr.on('error', () => {})
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') return
    fail(`the output cannot be written: ${error.message}`)
    process.exitCode = 1
  })
}

/** Waits for a slow reader; false when there is none. */
export function write(text: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    process.stdout.write(text, (error?: NodeJS.ErrnoException | null) =>
      error && error.code !== 'EPIPE' ? reject(error) : resolve(!error),
    )
  })
}

const stopSignals = ['SIGINT', 'SIGTERM'] as const
/** What a shell reports for a process that was interrupted. */
const interruptedExitCode = 130

/** Has Ctrl-C and SIGTERM run `tidy` before they end the process. @returns ends that. */
export function onInterrupt(tidy: () => void): () => void {
  const giveUp = (): void => {
    tidy()
    process.exit(interruptedExitCode)
  }
  for (const signal of stopSignals) process.once(signal, giveUp)
  return () => {
    for (const signal of stopSignals) process.off(signal, giveUp)
  }
}
