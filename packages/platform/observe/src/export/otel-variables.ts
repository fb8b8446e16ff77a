/**
 * Reads the standard `OTEL_*` variables,
 * https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/. As specified
 * there, an empty variable counts as unset, and an invalid value is reported and ignored. It never
 * prevents startup.
 */
import { unescape } from 'node:querystring'
import { longestTimerMs, messageOf, readVariable } from '@settee/kit/internal'
import type { Environment } from '@settee/wire/internal'

export type Pairs = Readonly<Record<string, string>>

export class OtelVariables {
  /** One message per invalid variable, which starts with the variable's name. */
  readonly problems = new Set<string>()
  readonly #env: Environment
  readonly #readNames = new Set<string>()

  constructor(env: Environment) {
    this.#env = env
  }

  /** The `OTEL_*` variables that are set but were never read. */
  get unusedNames(): readonly string[] {
    return Object.keys(this.#env).filter(
      (name) => name.startsWith('OTEL_') && this.#isSet(name) && !this.#readNames.has(name),
    )
  }

  /**
   * Returns the name of the variable for an exporter option: the signal-specific variable if it is
   * set, otherwise the general variable.
   */
  nameFor(signal: string, option: string): string {
    const signalVariable = `OTEL_EXPORTER_OTLP_${signal.toUpperCase()}_${option}`
    return this.#isSet(signalVariable) ? signalVariable : `OTEL_EXPORTER_OTLP_${option}`
  }

  text(name: string): string | undefined {
    this.#readNames.add(name)
    return readVariable(name, this.#env)?.trim()
  }

  choice<const Choice extends string>(
    name: string,
    choices: readonly Choice[],
  ): Choice | undefined {
    const text = this.text(name)?.toLowerCase()
    if (text === undefined || choices.includes(text as Choice)) return text as Choice | undefined
    return this.reject(name, `${JSON.stringify(text)} is not supported; use ${choices.join(', ')}`)
  }

  flag(name: string): boolean {
    return this.choice(name, ['true', 'false']) === 'true'
  }

  number(name: string, max: number = longestTimerMs): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (Number(text) >= 0 && Number(text) <= max) return Number(text)
    return this.reject(name, `${JSON.stringify(text)} is not a number from 0 to ${max}`)
  }

  /**
   * Reads a variable and converts it with `parse`. The errors of `parse` are logged, so they must
   * not quote a secret.
   */
  parsed<Value>(name: string, parse: (text: string) => Value): Value | undefined {
    const text = this.text(name)
    try {
      return text === undefined ? undefined : parse(text)
    } catch (error) {
      return this.reject(name, messageOf(error))
    }
  }

  reject(name: string, reason: string): undefined {
    this.problems.add(`${name} is ignored: ${reason}`)
    return undefined
  }

  #isSet(name: string): boolean {
    return readVariable(name, this.#env) !== undefined
  }
}

/**
 * Parses `name=value,name=value` with percent-encoding. A `%` that does not start a valid escape is
 * left unchanged.
 */
export function parsePairs(text: string): Pairs {
  const entries = text.split(',').filter((entry) => entry.trim() !== '')
  return Object.fromEntries(
    entries.map((entry, index) => {
      const [, name, value = ''] = /^\s*([^=\s][^=]*)=(.*)$/s.exec(entry) ?? []
      if (name === undefined) throw new Error(`entry ${index + 1} is not of the form name=value`)
      return [unescape(name.trim()), unescape(value.trim())]
    }),
  )
}

export function parseHeaders(text: string): Pairs {
  const entries = Object.entries(parsePairs(text)).map(([name, value], index) => {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name) || /[^\t -~]/.test(value))
      throw new Error(`entry ${index + 1} contains characters that are not allowed in a header`)
    if (/^(?:content-(?:type|length|encoding)|transfer-encoding|connection)$/i.test(name))
      throw new Error(`the header "${name}" is set by the exporter and cannot be overridden`)
    return [name.toLowerCase(), value]
  })
  return Object.fromEntries(entries) as Pairs
}
