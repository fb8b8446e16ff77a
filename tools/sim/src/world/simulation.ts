/** The exports of a package's `sim/NAME.ts`, which `npm run sim -- NAME` loads. */
export interface Simulation {
  /** Whether all seeds passed. Its last line says `N passed, N failed`. */
  run(options: SimulationOptions): Promise<boolean>
  /** Seeds of `.ci/run` and of `.ci/run seeds`. Default 100 and 2,000. */
  readonly seedCounts?: SeedCounts
}

export type SeedCounts = Readonly<Record<'short' | 'long', number>>

export interface SimulationOptions {
  readonly firstSeed: number
  readonly seedCount: number
  /** A deliberate bug by name; undefined: the code as it is. */
  readonly mutant: string | undefined
  readonly workerCount: number
}

export interface SeedOutcome {
  readonly seed: number
  readonly violation: { readonly invariant: string; readonly text: string } | undefined
  /** Counters by name, which show how often the run reached each interesting situation. */
  readonly counts: object
}
