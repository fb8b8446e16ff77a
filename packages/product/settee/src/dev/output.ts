/** Merges the output of all services into one stream, with the service's name before each line. */
import type { Readable, Writable } from 'node:stream'
import { styleText } from 'node:util'
import { printable, widthOf } from '@settee/kit/internal'
import { formatForTerminal } from '@settee/observe/internal/log'

/** A longer line is printed in pieces of this many characters. */
export const maxLineLength = 65_536
/** A line without a line break, such as a prompt, is printed after this time. */
const partialLineMs = 250

const colours = ['cyan', 'magenta', 'green', 'blue', 'yellow'] as const
/** Colour codes, which programs such as NestJS write even to a pipe. */
// oxlint-disable-next-line no-control-regex
const colourCodes = /\x1b\[[\d;]*m/g

/** The output of one service. */
export interface ServiceOutput {
  /** Prints a message of `settee dev` about the service. */
  report(message: string): void
  reportProblem(message: string): void
  /** Prints the lines of `source`, and passes each to `onLine`. Resolves when `source` closes. */
  copy(source: Readable, onLine: (line: string) => void): Promise<void>
}

/** Returns a function that gives the output for one of `names`. */
export function createOutput(
  names: readonly string[],
  stream: Writable,
): (name: string) => ServiceOutput {
  // Once the reader is gone, output is discarded, and the services keep running.
  let isClosed = false
  stream.on('error', () => (isClosed = true))
  return (name) => {
    const prefix = prefixOf(name, names, stream)
    const write = (lines: readonly string[], onWritten: () => void = () => {}): void => {
      if (isClosed || lines.length === 0) return onWritten()
      stream.write(lines.map((line) => `${prefix} ${line}\n`).join(''), () => onWritten())
    }
    const report = (format: 'bold' | 'red', message: string): void => {
      const lines = printable(message).split('\n')
      write(lines.map((line) => styleText(format, line, { stream })))
    }
    return {
      report: (message) => report('bold', message),
      reportProblem: (message) => report('red', message),
      copy: (source, onLine) =>
        readLines(source, (rawLines) => {
          const lines = rawLines.map((line) => line.replaceAll(colourCodes, ''))
          // A slow reader slows the service down, so that no buffer grows here.
          source.pause()
          write(
            lines.flatMap((line) => renderLine(line, stream)),
            () => source.resume(),
          )
          lines.forEach(onLine)
        }),
    }
  }
}

/** Gives the control plane's own log, which it writes to stderr, the same layout. */
export function createLogFormat(name: string, names: readonly string[]): (json: string) => string {
  const prefix = prefixOf(name, names, process.stderr)
  return (json) =>
    renderLine(json, process.stderr)
      .map((line) => `${prefix} ${line}\n`)
      .join('')
}

function prefixOf(name: string, names: readonly string[], stream: Writable): string {
  const padding = ' '.repeat(Math.max(...names.map(widthOf)) - widthOf(name))
  return styleText(colours[names.indexOf(name) % colours.length]!, `${name}${padding} |`, {
    stream,
  })
}

function renderLine(line: string, stream: Writable): readonly string[] {
  if (!isLogRecord(line)) return [printable(line)]
  return formatForTerminal(line, stream).trimEnd().split('\n')
}

/** Whether Settee's logger wrote the line. Other JSON is printed as it is. */
function isLogRecord(line: string): boolean {
  if (!line.startsWith('{"level":"')) return false
  try {
    const record = JSON.parse(line) as Readonly<Record<string, unknown>>
    return (
      /^(debug|info|warn|error)$/.test(String(record['level'])) &&
      ['time', 'service', 'component', 'message'].every((key) => typeof record[key] === 'string')
    )
  } catch {
    return false
  }
}

function readLines(source: Readable, onLines: (lines: readonly string[]) => void): Promise<void> {
  let partialLine = ''
  /** Whether the current line has been printed without its line break. */
  let isLineOpen = false
  let timer: NodeJS.Timeout | undefined
  const flush = (): void => {
    if (partialLine === '') return
    onLines([partialLine.replace(/\r$/, '')])
    partialLine = ''
    isLineOpen = true
  }
  const flushLater = (): void => {
    // While the source is paused, the rest of the line may be waiting in it.
    timer = setTimeout(() => (source.isPaused() ? flushLater() : flush()), partialLineMs)
  }
  source.setEncoding('utf8').on('data', (text: string) => {
    const newText = isLineOpen ? text.replace(/^\r?\n/, '') : text
    isLineOpen = false
    const lines = (partialLine + newText).split(/\r?\n/).flatMap(splitLongLine)
    partialLine = lines.pop()!
    clearTimeout(timer)
    if (partialLine !== '') flushLater()
    onLines(lines)
  })
  return new Promise((resolve) => {
    source.on('error', () => {})
    source.on('close', () => {
      clearTimeout(timer)
      flush()
      resolve()
    })
  })
}

function splitLongLine(line: string): readonly string[] {
  if (line.length <= maxLineLength) return [line]
  const splitsCharacter = line.codePointAt(maxLineLength - 1)! > 0xffff
  const length = splitsCharacter ? maxLineLength - 1 : maxLineLength
  return [line.slice(0, length), ...splitLongLine(line.slice(length))]
}
