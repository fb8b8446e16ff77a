/** Progress output for the terminal. */
import { printable } from '@settee/kit'

/** A status line with the elapsed time. A terminal updates it in place, and a log repeats it. */
export interface ProgressLine {
  update(text: string): void
  /** Prints a line above the status line. */
  log(text: string): void
  /** Keeps a line for `printDeferred`. */
  defer(text: string): void
  printDeferred(): void
  end(): void
}

const terminalIntervalMs = 250
const logIntervalMs = 2000
const maxDeferredCount = 5000

export function createProgressLine(stream: NodeJS.WriteStream = process.stdout): ProgressLine {
  const clear = stream.isTTY ? '\r\x1b[2K' : ''
  const startedMs = performance.now()
  const deferred: string[] = []
  let currentText = ''
  let timer: NodeJS.Timeout | undefined

  function withTime(text: string): string {
    const seconds = Math.floor((performance.now() - startedMs) / 1000)
    return `${String(seconds).padStart(4)} s  ${text}`
  }

  function draw(): void {
    const line = withTime(currentText)
    // A terminal can clear only one row, so the line must not wrap.
    stream.write(stream.isTTY ? clear + line.slice(0, (stream.columns || 80) - 1) : `${line}\n`)
  }

  function log(text: string): void {
    stream.write(`${clear}${printable(text)}\n`)
    if (stream.isTTY && timer !== undefined) draw()
  }

  return {
    update(text) {
      currentText = printable(text)
      if (timer !== undefined) return
      timer = setInterval(draw, stream.isTTY ? terminalIntervalMs : logIntervalMs).unref()
      draw()
    },
    log,
    defer(text) {
      if (deferred.push(withTime(text)) > maxDeferredCount) deferred.shift()
    },
    printDeferred() {
      for (const text of deferred.splice(0)) log(text)
    },
    end() {
      if (timer === undefined) return
      clearInterval(timer)
      timer = undefined
      log(withTime(currentText))
    },
  }
}

/** Draws a progress bar that is `width` characters wide. */
export function bar(done: number, total: number, width = 30): string {
  const filled = Math.round((done / total) * width)
  return `${'█'.repeat(filled)}${'░'.repeat(width - filled)} ${done}/${total}`
}
