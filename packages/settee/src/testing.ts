/** Support for application tests: all of Settee in one process, in memory, with a manual clock. */
import '@settee/kit/node-version'
import { bootError, createApp, type App, type RunningApp } from '@settee/boot'
import { createManualClock, type Contract, type ManualClock, type Methods } from '@settee/kit'
import { client, type ClientOf } from '@settee/rpc'
import { createControlPlane } from '@settee/server'
import { waitForExternalResponses, trackExternalResponses } from './external-responses.ts'

/** An application under test. */
export interface TestedApp extends AsyncDisposable {
  /** The clock of all applications in the test. It moves only with {@link TestedApp.advance}. */
  readonly clock: ManualClock
  /**
   * Advances the clock by `ms`, in steps small enough for heartbeats to be answered, so that no
   * connection times out. The clock pauses while a response from a real database is pending.
   */
  advance(ms: number): Promise<void>
  /**
   * Moves the date of {@link TestedApp.clock} forward without simulating the time between, for
   * messages and jobs that are hours or days ahead. Only the first 1,000 ms and the last 2,000 ms
   * pass as in `advance`. Timeouts, sleeps and retry delays see only that time.
   */
  jump(ms: number): Promise<void>
  readonly app: RunningApp
  /** The control plane that the application uses. */
  readonly controlPlane: RunningApp
  /** Returns a client that calls the application as another service would. */
  client<Offered extends Methods>(contract: Contract<Offered>): ClientOf<Offered>
  /**
   * Returns the URL of the API that `serveHttp` serves, which has a free port in tests.
   *
   * @param moduleName another module that reports an address in its `listeners`, such as `http`.
   * @param app an application that {@link TestedApp.add} has returned. Default: the tested one.
   */
  urlOf(moduleName?: string, app?: RunningApp): string
  /** Starts another application, such as a service that the tested application calls. */
  add(app: App): Promise<RunningApp>
  /** Stops everything. */
  stop(): Promise<void>
}

/**
 * Runs an application in a test, with an in-memory control plane and a manual clock.
 *
 * ```ts
 * await using test = await testApp(app)
 * const account = test.client(accountContract)
 * assert.deepEqual(await account.debit({ user: 'ada', amount: 5 }), { balance: 95 })
 * ```
 *
 * @param argv settings of the application, such as `--rpc.port 0`.
 */
export async function testApp(app: App, argv: readonly string[] = []): Promise<TestedApp> {
  const clock = createManualClock(Date.now())
  const startedAt = clock.now()
  let jumpedMs = 0
  clock.now = () => startedAt + jumpedMs + clock.monotonic()
  const stopTracking = trackExternalResponses()
  const runningApps: RunningApp[] = []
  const start = async (appToStart: App, flags: readonly string[]): Promise<RunningApp> => {
    // Tests log only warnings and errors.
    const logFlags = 'log.level' in appToStart.settings ? ['--log.level=warn'] : []
    const portFlags = 'http-api.port' in appToStart.settings ? ['--http-api.port=0'] : []
    // The last spans are sent in real time, during which minutes can pass on the manual clock.
    const runningApp = await appToStart.start({
      argv: [...logFlags, ...portFlags, '--stop-limit=1h', ...flags],
      clock,
    })
    runningApps.unshift(runningApp)
    return runningApp
  }
  const advance = async (ms: number): Promise<void> => {
    for (let remainingMs = ms; remainingMs > 0; remainingMs -= stepMs) {
      await waitForExternalResponses()
      clock.advance(Math.min(stepMs, remainingMs))
      for (let turn = 0; turn < turnsPerStep; turn++) await new Promise(setImmediate)
    }
  }
  const stop = async (): Promise<void> => {
    let hasStopped = false
    const stopPromise = (async () => {
      for (const runningApp of runningApps.splice(0)) await runningApp.stop()
    })().finally(() => (hasStopped = true))
    // Advances the clock, because stopping may wait for timers.
    while (!hasStopped) await advance(stepMs)
    stopTracking()
    await stopPromise
  }
  try {
    const controlPlane = await start(createControlPlane(), controlPlaneFlags)
    const url = findUrl(controlPlane, 'http')
    const runningApp = await start(app, ['--url', url, ...argv])
    const caller = await start(createApp({ name: 'test' }), ['--url', url])
    return {
      clock,
      advance,
      async jump(ms) {
        const leadingMs = Math.max(ms - afterJumpMs, 0)
        await advance(Math.min(leadingMs, beforeJumpMs))
        jumpedMs += Math.max(leadingMs - beforeJumpMs, 0)
        await advance(Math.min(ms, afterJumpMs))
      },
      app: runningApp,
      controlPlane,
      client: (contract) => client(caller.context, contract),
      urlOf: (moduleName = 'http-api', ofApp = runningApp) => findUrl(ofApp, moduleName),
      add: (otherApp) => start(otherApp, ['--url', url]),
      stop,
      [Symbol.asyncDispose]: stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

function findUrl({ identity, listeners }: RunningApp, moduleName: string): string {
  const address = listeners.find(({ name }) => name === moduleName)?.address
  if (address !== undefined) return address.includes('://') ? address : `http://${address}`
  throw bootError(
    'SETTEE_BOOT_BAD_OPTION',
    `application "${identity.name}" has no listener "${moduleName}"; use serveHttp(), or return \`listeners\` from your module`,
  )
}

/**
 * A heartbeat is answered within a few turns of the event loop, and times out only after seconds.
 */
const stepMs = 250
const turnsPerStep = 32
/**
 * The time simulated before a jump. It lets a saga that has just started reach its wait, which
 * would otherwise begin after the jump.
 */
const beforeJumpMs = 1000
/** The time simulated after a jump. The queue checks the date once a second. */
const afterJumpMs = 2000

/**
 * The flags of the test's control plane: free ports, and no pauses that would wait for the clock.
 */
const controlPlaneFlags = [
  '--http.port=0',
  '--tx.port=0',
  '--registry.port=0',
  '--observe.port=0',
  '--registry.push-pause=0',
  '--registry.warm-up=0',
  // Alerts are muted: tests fail calls on purpose, and the manual clock outruns the thread that
  // evaluates the rules.
  '--log.level=warn,alerts=error',
  // The trace thread stops in real time, during which hours can pass on the manual clock.
  '--stop-limit=24h',
]
