/** Runs seeded exchanges directly and through proxies, and compares what their ends saw. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Owner } from '@settee/test-support/owner'
import { Dice } from './dice.ts'
import { createDirectPath, type Path } from './paths.ts'

/** The exchanges of one protocol. */
export interface Suite<Scenario> {
  /** Plain data, which a report prints. */
  generate(dice: Dice): Scenario
  /** Starts a server and the path to it. */
  start(owner: Owner, path: Path): Promise<Runner<Scenario>>
}

/**
 * Runs one exchange, and returns what the ends saw as plain data, without the changes that the
 * manual documents. It is called again only when it has finished.
 */
export type Runner<Scenario> = (scenario: Scenario) => Promise<unknown>

export interface Difference {
  readonly seed: number
  readonly path: string
  /** The name of the path with which it was compared. */
  readonly baseline: string
  readonly scenario: unknown
  /** Such as `client.responses.0.status`. */
  readonly place: string
  readonly direct: unknown
  readonly proxied: unknown
}

export interface Comparison {
  readonly paths: readonly Path[]
  readonly seeds: readonly number[]
  /** The path with which they are compared. Default: the direct one. */
  readonly baseline?: Path
  /** After this time an exchange counts as hanging. */
  readonly timeoutMs?: number
}

/** `TEST_SEED` replays one seed. With `TEST_SEED_COUNT`, it is the first of that many. */
export function chooseSeeds(usualCount: number): number[] {
  const { TEST_SEED: first, TEST_SEED_COUNT: count } = process.env
  const length = Number(count ?? (first === undefined ? usualCount : 1))
  return Array.from({ length }, (_, index) => Number(first ?? 1) + index)
}

/** Yields the first difference of each seed and path. */
export async function* findDifferences<Scenario>(
  owner: Owner,
  suite: Suite<Scenario>,
  { paths, seeds, baseline, timeoutMs = 60_000 }: Comparison,
): AsyncGenerator<Difference> {
  const directPaths = [createDirectPath(false), createDirectPath(true)] as const
  const runners = new Map<Path, Runner<Scenario>>()
  async function observe(path: Path, scenario: Scenario): Promise<unknown> {
    if (!runners.has(path)) runners.set(path, await suite.start(owner, path))
    const { promise: hang, reject } = Promise.withResolvers<never>()
    const timer = setTimeout(() => reject(new Error(`hangs for ${timeoutMs} ms`)), timeoutMs)
    try {
      return await Promise.race([runners.get(path)!(scenario), hang])
    } catch (error) {
      // What is left of the exchange must not disturb the next one.
      runners.delete(path)
      return new Error(`on the path "${path.name}"`, { cause: error })
    } finally {
      clearTimeout(timer)
    }
  }
  for (const seed of seeds) {
    const scenario = suite.generate(new Dice(seed))
    const expected = new Map<Path, unknown>()
    for (const path of paths) {
      const direct = baseline ?? directPaths[path.hasTlsEnds ? 1 : 0]
      if (!expected.has(direct)) expected.set(direct, await observe(direct, scenario))
      const difference = compare(expected.get(direct), await observe(path, scenario), [])
      if (difference === undefined) continue
      yield { seed, path: path.name, baseline: direct.name, scenario, ...difference }
    }
  }
}

/** @param command runs the test, such as `npm run test:system -- differential/http1`. */
export async function assertTransparent<Scenario>(
  owner: Owner,
  suite: Suite<Scenario>,
  comparison: Comparison & { readonly command: string },
): Promise<void> {
  for await (const difference of findDifferences(owner, suite, comparison)) {
    const replay = `Replay it with: TEST_SEED=${difference.seed} ${comparison.command}`
    assert.fail(`${describeDifference(difference)}\n${replay}`)
  }
}

function describeDifference(difference: Difference): string {
  const { seed, path, place, direct, proxied, scenario } = difference
  const show = (value: unknown): string =>
    inspect(value, { depth: 8, maxStringLength: 300, breakLength: 160 })
  return [
    `Seed ${seed} differs on the path "${path}" at ${place || 'the top'}.`,
    `On the path "${difference.baseline}": ${show(direct)}`,
    `On the path "${path}": ${show(proxied)}`,
    `Scenario: ${show(scenario)}`,
  ].join('\n')
}

/** Stands for bytes in an observation, so that a report stays short. */
export function summarizeBytes(bytes: Buffer): string {
  if (bytes.length <= 64) return bytes.toString('latin1')
  return `${bytes.length} bytes with SHA-1 ${createHash('sha1').update(bytes).digest('hex')}`
}

function compare(
  direct: unknown,
  proxied: unknown,
  keys: readonly string[],
): Pick<Difference, 'place' | 'direct' | 'proxied'> | undefined {
  const difference = { place: keys.join('.'), direct, proxied }
  if (direct instanceof Error || proxied instanceof Error) return difference
  if (isDeepStrictEqual(direct, proxied)) return undefined
  if (!isContainer(direct) || !isContainer(proxied)) return difference
  if (!isDeepStrictEqual(Object.keys(direct), Object.keys(proxied))) return difference
  for (const key of Object.keys(direct)) {
    const inner = compare(direct[key], proxied[key], [...keys, key])
    if (inner !== undefined) return inner
  }
  return difference
}

function isContainer(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
}
