/** The exports of a suite, which `npm run interop -- NAME` loads. */
import type { Report } from './harness-report.ts'

export interface Suite {
  /** The test sets by name. They share no state. */
  readonly testSets: Readonly<Record<string, () => Promise<TestSet>>>
  /** The test sets that `--short` runs. Default: all. */
  readonly shortTestSets?: readonly string[]
  /** Whether the test sets measure time and must run one after the other. */
  readonly runsInTurn?: boolean
  /** A run that takes longer has hung. Default 30. */
  readonly timeoutMinutes?: number
}

/** One module of a suite, with its own peers and checks. */
export interface TestSet {
  /**
   * Runs the Maven builds before any test set starts. A build blocks the process, so a later one
   * would make the connections of other test sets time out. `.ci/run` calls it ahead of the run,
   * with `--build`, so it should also install the other peers.
   */
  build?(options: TestSetOptions): unknown
  /** Cleans up what it started, also when it throws. A throw fails the run. */
  runTestSet(report: Report, options: TestSetOptions): Promise<void>
}

export interface TestSetOptions {
  /** Includes the checks that wait for the timers of peers. */
  readonly all: boolean
  /** Leaves out repetitions, such as the same checks with older releases of a peer. */
  readonly short: boolean
  /** The text of `--only`, so that a test set can skip the builds of other peers. */
  readonly only: string
  readonly capture: boolean
  /** Folder with clones of the drivers whose own tests are run; empty when none was named. */
  readonly suites: string
  /** A binary of Jaeger 2; empty when none was named. */
  readonly jaeger: string
}
