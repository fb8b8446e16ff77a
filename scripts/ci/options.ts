/** Reads the command line of `.ci/run`. */
import { parseArgs } from 'node:util'
import { parseShard, type Shard } from '../shard.ts'
import type { Check } from './check.ts'

export interface Options {
  readonly form: 'short' | 'long' | 'changed'
  readonly action: 'run' | 'resume' | 'status' | 'record'
  /** For `--changed`. */
  readonly base: string | undefined
  readonly wanted: readonly string[]
  readonly unwanted: readonly string[]
  readonly shard: Shard
  /** Infinity without `--minutes`. */
  readonly seconds: number
}

const maxMinutes = 7 * 24 * 60

/** @throws an error whose message says what is wrong. */
export function readOptions(args: readonly string[]): Options {
  const flag = { type: 'boolean', default: false } as const
  const { values, positionals } = parseArgs({
    args: [...args],
    options: {
      long: flag,
      changed: flag,
      resume: flag,
      status: flag,
      record: flag,
      shard: { type: 'string' },
      minutes: { type: 'string' },
      except: { type: 'string', multiple: true, default: [] },
    },
    allowPositionals: true,
  })
  function chooseOne<Name extends keyof typeof values>(...names: Name[]): Name | undefined {
    const given = names.filter((name) => values[name] === true)
    if (given.length > 1) throw new Error(`--${given.join(' and --')} exclude each other`)
    return given[0]
  }
  const form = chooseOne('long', 'changed') ?? 'short'
  if (form === 'changed' && positionals.length > 1) throw new Error('--changed takes one BASE')
  const minutes = Number(values.minutes ?? Infinity)
  if (values.minutes !== undefined && !(minutes > 0 && minutes <= maxMinutes)) {
    throw new Error(
      `--minutes must be a number above 0 and at most ${maxMinutes}, not "${values.minutes}"`,
    )
  }
  return {
    form,
    action: chooseOne('resume', 'status', 'record') ?? 'run',
    base: form === 'changed' ? positionals[0] : undefined,
    wanted: form === 'changed' ? [] : positionals,
    unwanted: values.except,
    shard: parseShard(values.shard),
    seconds: minutes * 60,
  }
}

/** @throws an error that lists the steps, if a prefix selects no check. */
export function selectByName(
  checks: readonly Check[],
  { form, wanted, unwanted }: Options,
): Check[] {
  function findNamed(prefix: string): Check[] {
    const ofSteps = checks.filter(({ step }) => step.startsWith(prefix))
    if (ofSteps.length > 0) return ofSteps
    const ofPath = checks.filter(({ name }) => name.startsWith(prefix.replace(/^\.\//, '')))
    // The steps of `--changed` depend on the change, so `--except long` may find nothing to omit.
    if (ofPath.length > 0 || form === 'changed') return ofPath
    const steps = [...new Set(checks.map(({ step }) => `  ${step}`))].join('\n')
    throw new Error(`No step and no test file begins with "${prefix}". The steps are:\n${steps}`)
  }
  const included = new Set(wanted.length === 0 ? checks : wanted.flatMap(findNamed))
  const omitted = new Set(unwanted.flatMap(findNamed))
  return checks.filter((check) => included.has(check) && !omitted.has(check))
}
