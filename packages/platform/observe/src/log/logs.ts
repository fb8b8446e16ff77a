/**
 * The logger of a process. It writes JSON lines, or readable lines on a terminal. Each line
 * automatically includes the trace id, span id, xid and business key of the current request.
 *
 *     call ─► level filter ─► deduplication ─► redaction of secrets ─► JSON ─► LogOutput
 */
import {
  currentContext,
  describeEntry,
  printable,
  type Logger,
  several,
  type LogLine,
  type LogWriter,
  type LogFunction,
} from '@settee/kit/internal'
import { joinFields, LineFormat } from './json-line.ts'
import { parseLevels, type Levels, type LogLevel } from './levels.ts'
import { LogOutput } from './log-output.ts'
import { Repeats, type Repeated } from './repeats.ts'
import { formatForTerminal } from './terminal-line.ts'

export interface LogsOptions {
  /** The application's name, which every line includes. */
  readonly service: string
  /** The log levels, such as `info,tx=debug`. */
  readonly levels: string
  /** Receives each JSON line, including its newline. Default: stderr. */
  readonly write?: (line: string) => void
}

const severities = { debug: 0, info: 1, warn: 2, error: 3, off: 4 } as const

interface Component {
  readonly logger: Logger
  /** Lines of a lower severity are dropped. */
  minSeverity: number
}

/** @throws SETTEE_OBSERVE_BAD_LEVEL. */
export function createLogs(options: LogsOptions): Logs {
  return new Logs(options)
}

export class Logs implements LogWriter {
  readonly debug: LogFunction
  readonly info: LogFunction
  readonly warn: LogFunction
  readonly error: LogFunction
  /** Converts a JSON line to the text for stderr. It must escape control characters. */
  format: (json: string) => string = printable
  /** Changes each message before it is written or exported. */
  reword: ((message: string) => string) | undefined
  readonly #listeners: ((line: LogLine) => void)[] = []
  readonly #service: string
  readonly #write: (line: string) => void
  readonly #output: LogOutput | undefined
  /**
   * Warnings and errors have separate limits, so that a flood of warnings cannot hide a subsequent
   * error.
   */
  readonly #repeats = {
    warn: new Repeats((repeated) => this.#logRepeated('warn', repeated)),
    error: new Repeats((repeated) => this.#logRepeated('error', repeated)),
  }
  readonly #components = new Map<string, Component>()
  #levels: Levels
  #levelText: string

  constructor({ service, levels, write }: LogsOptions) {
    this.#levels = parseLevels(levels)
    this.#levelText = levels
    if (write === undefined) {
      const onGap = (count: number): void =>
        this.component('log').warn(
          `${count} lines were dropped here because the log output could not be written`,
        )
      // Accessing `process.stderr` makes a pipe non-blocking, so a write to a full pipe fails with
      // EAGAIN.
      const { isTTY } = process.stderr
      const output = new LogOutput({ fd: 2, onGap })
      this.#output = output
      // Escape JSON lines too, because they can reach a terminal, for example through
      // `kubectl logs`, and JSON escapes only the C0 control characters.
      if (isTTY) this.format = formatForTerminal
      write = (line) => output.write(this.format(line))
    }
    this.#service = service
    this.#write = write
    const { debug, info, warn, error } = this.component('application')
    this.debug = debug
    this.info = info
    this.warn = warn
    this.error = error
  }

  /** The log levels as they were set, such as `info,tx=debug`. */
  get levels(): string {
    return this.#levelText
  }

  /** @throws SETTEE_OBSERVE_BAD_LEVEL, in which case all levels stay unchanged. */
  set levels(text: string) {
    this.#levels = parseLevels(text)
    this.#levelText = text
    for (const [name, component] of this.#components)
      component.minSeverity = severities[this.levelOf(name)]
  }

  onLine(listener: (line: LogLine) => void): void {
    this.#listeners.push(listener)
  }

  levelOf(component: string): LogLevel {
    return this.#levels.byComponent.get(component) ?? this.#levels.defaultLevel
  }

  component(name: string): Logger {
    const existingEntry = this.#components.get(name)
    if (existingEntry !== undefined) return existingEntry.logger
    const logAt = (level: LogLine['level']): LogFunction => {
      const severity = severities[level]
      const lineFormat = new LineFormat(level, this.#service, name)
      return (entry, extraFields) => {
        if (severity < component.minSeverity) return
        const { message: text, fields } = describeEntry(entry, extraFields)
        const message = this.reword?.(text) ?? text
        const context = currentContext()
        const { span } = context
        const isRepeated =
          (level === 'warn' || level === 'error') && this.#repeats[level].isRepeated(name, message)
        // A repeated line is written only once, but every affected trace still receives it.
        if (isRepeated && span === undefined) return
        if (!isRepeated) this.#write(lineFormat.format(message, context, fields))
        if (this.#listeners.length === 0) return
        const values = joinFields(context, fields)
        for (const listener of this.#listeners)
          listener({ level, component: name, message, values, span })
      }
    }
    const logger: Logger = {
      debug: logAt('debug'),
      info: logAt('info'),
      warn: logAt('warn'),
      error: logAt('error'),
      component: (otherName) => this.component(otherName),
    }
    const component: Component = { logger, minSeverity: severities[this.levelOf(name)] }
    this.#components.set(name, component)
    return logger
  }

  /** Writes the pending repeat counts and buffered lines. Meant for process exit. */
  readonly flush = (): void => {
    this.#repeats.warn.end()
    this.#repeats.error.end()
    this.#output?.flush()
  }

  #logRepeated(level: 'warn' | 'error', { component, message, count }: Repeated): void {
    const others = several(count, level === 'warn' ? 'other warning' : 'other error')
    const description =
      message === undefined
        ? `${others} ${count === 1 ? 'was' : 'were'} suppressed`
        : `${several(count, 'more time')}: ${message}`
    this.#write(new LineFormat(level, this.#service, component).format(description, {}, {}))
  }
}
