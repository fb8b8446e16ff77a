/** Runs the command `settee` of a checkout, and calls the HTTP API of a control plane. */
import { execFile, fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { findMainPackage } from './packages.ts'
import { rootDirectory } from './releases.ts'

/** Makes Node load the TypeScript sources of a checkout instead of its build. */
const sourceCondition = '--conditions=@settee/source'

export const anyPorts: readonly string[] = ['http', 'tx', 'registry', 'observe'].map(
  (listener) => `--${listener}.port=0`,
)

/** Only a failing test waits this long. */
const waitLimitMs = 90_000

export interface RunOptions {
  /** The checkout whose command runs; by default the one that holds this file. */
  readonly root?: string
  readonly env?: Readonly<Record<string, string>>
}

export interface ControlPlane extends AsyncDisposable {
  readonly url: string
  /** The address of a listener, such as `tx`. */
  addressOf(listener: string): string
  /** Everything that the process has printed so far. */
  output(): string
  isRunning(): boolean
  /** Resolves with the exit code, which is null if the signal ended the process. */
  stop(signal: NodeJS.Signals): Promise<number | null>
}

interface ReadyMessage {
  readonly listeners: readonly { readonly name: string; readonly address: string }[]
}

function binOf(root = rootDirectory): string {
  return join(findMainPackage(root), 'bin', 'settee.js')
}

/** The environment of this process without the developer's own settings for Settee. */
export function environmentWith(more: RunOptions['env'] = {}): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('SETTEE_'))
  const nodeOptions = `${process.env['NODE_OPTIONS'] ?? ''} ${sourceCondition}`
  return { ...Object.fromEntries(inherited), NODE_OPTIONS: nodeOptions, ...more }
}

/** Resolves with the output of the command, and rejects unless its exit code is 0. */
export async function runSettee(
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [binOf(options.root), ...args], {
    env: environmentWith(options.env),
    timeout: waitLimitMs,
  })
  return stdout
}

/** Starts `settee dev` or `settee server`, and rejects with its output if it refuses to start. */
export async function startControlPlane(
  args: readonly string[],
  options: RunOptions = {},
): Promise<ControlPlane> {
  const child = fork(binOf(options.root), args, {
    env: environmentWith(options.env),
    execArgv: [],
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  })
  let output = ''
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text))
  }
  const closed = once(child, 'close')
  const [ready] = (await Promise.race([once(child, 'message'), closed.then(() => [])])) as [
    ReadyMessage?,
  ]
  if (ready === undefined) throw new Error(`settee ended with code ${child.exitCode}: ${output}`)
  const addressOf = (listener: string): string =>
    ready.listeners.find(({ name }) => name === listener)!.address
  const stop = async (signal: NodeJS.Signals): Promise<number | null> => {
    child.kill(signal)
    await closed
    return child.exitCode
  }
  return {
    url: addressOf('http'),
    addressOf,
    output: () => output,
    isRunning: () => isRunning(child),
    stop,
    [Symbol.asyncDispose]: async () => {
      await stop('SIGKILL')
    },
  }
}

function isRunning(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null
}

/** Calls a route such as `GET /tx/transactions`, and rejects unless the status is 200. */
export type Api = <Body = unknown>(route: string, fields?: object) => Promise<Body>

export function createApi(url: string, token?: string, prefix = '/api/v1'): Api {
  return async <Body>(route: string, fields?: object) => {
    const [method, path] = route.split(' ') as [string, string]
    const response = await fetch(`${url}${prefix}${path}`, {
      method,
      headers: {
        'content-type': 'application/json',
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
      },
      ...(fields && { body: JSON.stringify(fields) }),
      signal: AbortSignal.timeout(waitLimitMs),
    })
    const text = await response.text()
    if (response.status !== 200) throw new Error(`${route} answered ${response.status}: ${text}`)
    return JSON.parse(text) as Body
  }
}

/** For a control plane without the login, where each change must name its operator. */
export function createOperatorApi(url: string): Api {
  const api = createApi(url)
  return <Body>(route: string, fields?: object) =>
    api<Body>(route, fields && { by: 'ada', why: 'fixture', ...fields })
}

/** Like `Promise.all`, but waits for every promise, and reports all failures. */
export async function awaitAll<Promises extends readonly Promise<unknown>[]>(
  ...promises: Promises
): Promise<{ -readonly [Index in keyof Promises]: Awaited<Promises[Index]> }> {
  const results = await Promise.allSettled<unknown>(promises)
  const errors = results.flatMap((one): unknown[] =>
    one.status === 'rejected' ? [one.reason] : [],
  )
  if (errors.length > 1) throw new AggregateError(errors, errors.map(String).join('\n'))
  return Promise.all(promises)
}

/** Repeats `check` until it no longer throws. At the time limit its last error is thrown. */
export async function eventually<Value>(
  check: () => Value | Promise<Value>,
  limitMs = waitLimitMs,
): Promise<Value> {
  for (const endMs = performance.now() + limitMs; ; await sleep(200)) {
    try {
      return await check()
    } catch (error) {
      if (performance.now() > endMs) throw error
    }
  }
}
