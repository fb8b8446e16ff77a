/** What the API and Sentinel's protocol are answered from. */
import type { ApplicationName, Board } from '../core/board.ts'
import type { Rules } from '../rules.ts'

/** Where the settings of applications are released; rules are some of them. */
export interface RuleStore {
  /** By whole keys; null where nothing is released. */
  read(
    name: ApplicationName,
  ): Promise<{ readonly version: number; readonly texts: Readonly<Record<string, string | null>> }>
  /** Releases values, as a change that is recorded. Rejects when `ifVersion` holds no more. */
  write(
    release: ApplicationName & {
      readonly values: Readonly<Record<string, unknown>>
      readonly ifVersion: number
    },
    by: string,
  ): Promise<unknown>
}

export interface Plane {
  readonly board: Board
  readonly store: RuleStore
  /** In ms since the Unix epoch, without jumps. */
  readonly now: () => number
  readonly rulesOf: (
    name: ApplicationName,
  ) => Promise<{ readonly version: number; readonly rules: Rules }>
}
