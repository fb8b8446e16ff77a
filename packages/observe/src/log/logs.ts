/**
 * The logger of a process. It writes JSON lines, or readable lines on a terminal. Each line
 * automatically includes the trace id, span id, xid and business key of the current request.
 *
 *     call ─► level filter ─► deduplication ─► redaction of secrets ─► pino ─► LogOutput
 */
import {
  currentBusinessKey,
  currentContext,
  describeEntry,
  printable,
  spanIdOf,
  wideTraceId,
  type Logger,
  several,
  type LogLine,
  type LogWriter,
  type LogFunction,
} from '@settee/kit'
import { pino } from 'pino'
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

/** The fields of every line. A logged value with one of these names gets the suffix `_`. */
const reservedNames = new Set(['time', 'level', 'service', 'component', 'message'])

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
  readonly #listeners: ((line: LogLine) => void)[] = []
  readonly #root: pino.Logger
  readonly #output: LogOutput | undefined
  /**
   * Warnings and errors have separate limits, so that a flood of warnings cannot hide a subsequent
   * error.
   */
  readonly #repeats = {
    warn: new Repeats((repeated) => this.#logRepeated('warn', repeated)),
    error: new Repeats((repeated) => this.#logRepeated('error', repeated)),
  }
  readonly #components = new Map<
    string,
    { readonly logger: Logger; readonly pinoLogger: pino.Logger }
  >()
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
      // `kubectl logs`, and pino escapes only the C0 control characters.
      if (isTTY) this.format = formatForTerminal
      write = (line) => output.write(this.format(line))
    }
    const options = {
      base: { service },
      messageKey: 'message',
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
      formatters: { level: (level: string) => ({ level }) },
    }
    this.#root = pino(options, { write })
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
    for (const [name, { pinoLogger }] of this.#components)
      pinoLogger.level = pinoLevel(this.levelOf(name))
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
    const pinoLogger = this.#root.child(
      { component: name },
      { level: pinoLevel(this.levelOf(name)) },
    )
    const logAt =
      (level: LogLine['level']): LogFunction =>
      (entry, extraFields) => {
        if (!pinoLogger.isLevelEnabled(level)) return
        const { message, fields } = describeEntry(entry, extraFields)
        const { span } = currentContext()
        const isRepeated =
          (level === 'warn' || level === 'error') && this.#repeats[level].isRepeated(name, message)
        // A repeated line is written only once, but every affected trace still receives it.
        if (isRepeated && span === undefined) return
        const values = contextFields()
        for (const key in fields) {
          // `in` also matches inherited names, which must get the suffix too: pino would mistake
          // `valueOf` for one of its serializers and call it.
          const isTaken = reservedNames.has(key) || (key in values && values[key] !== fields[key])
          values[isTaken ? `${key}_` : key] = fields[key]
        }
        if (!isRepeated) pinoLogger[level](values, message)
        for (const listener of this.#listeners)
          listener({ level, component: name, message, values, span })
      }
    const logger: Logger = {
      debug: logAt('debug'),
      info: logAt('info'),
      warn: logAt('warn'),
      error: logAt('error'),
      component: (otherName) => this.component(otherName),
    }
    this.#components.set(name, { logger, pinoLogger })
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
    this.#root.child({ component })[level](description)
  }
}

/** The trace fields have the names that OpenTelemetry specifies for JSON logs. */
function contextFields(): Record<string, unknown> {
  const { span, xid } = currentContext()
  const key = currentBusinessKey()
  return {
    ...(span !== undefined && { trace_id: wideTraceId(span.traceId), span_id: spanIdOf(span) }),
    ...(xid !== undefined && { xid }),
    ...(key !== undefined && { business_key: key }),
  }
}

function pinoLevel(level: LogLevel): string {
  return level === 'off' ? 'silent' : level
}
