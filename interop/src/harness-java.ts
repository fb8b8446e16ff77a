/**
 * Java peers: runs the program of a Maven project in a JVM that is controlled by lines of JSON.
 *
 *     stdin   {"id":7,"op":"begin", ...}        one request a line
 *     stdout  {"id":7,"ok":{...}}               or {"id":7,"error":{"type":...,"message":...}}
 *             {"ready":true}                    first, once the program takes requests
 *     stderr  the log, into a file
 */
import { execFile, spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import { quickStart, type JavaBuild } from './harness-maven.ts'

export { buildJava, quickStart, unverifiedStart, type JavaBuild } from './harness-maven.ts'

/** A first start shares the machine with the builds of all other test sets. */
const startTimeoutMs = 180_000
/** The time limit of a request, in ms. */
const requestTimeoutMs = 60_000

export type Json = null | boolean | number | string | readonly Json[] | JsonObject
export interface JsonObject {
  readonly [key: string]: Json
}

/** A field of an answer that must be a text. */
export function textIn(answer: JsonObject, name: string): string {
  const value = answer[name]
  if (typeof value === 'string') return value
  throw new Error(`${name} is no text in ${JSON.stringify(answer)}`)
}

/** A request that the program could not carry out. */
export class JavaError extends Error {
  /** Class of the exception, without its package. */
  readonly type: string
  /** Name of the TransactionExceptionCode when it has one. */
  readonly code: string
  /** Classes and messages of the exception and its causes. */
  readonly chain: string

  constructor({ type, message, code, chain }: Readonly<Record<string, string>>) {
    super(`${type}: ${message}`)
    this.type = type!
    this.code = code!
    this.chain = chain!
    this.stack = `JavaError: ${chain} (code ${code || 'none'})`
  }
}

export interface JavaProgramOptions {
  readonly build: JavaBuild
  readonly mainClass: string
  readonly arguments?: readonly string[]
  /** System properties. */
  readonly properties?: Readonly<Record<string, string>>
  /** File for the log; its folder is made. */
  readonly logFile: string
  /** Default a small JVM that starts quickly. */
  readonly jvmArguments?: readonly string[]
}

export interface JavaProgram {
  readonly pid: number
  readonly logFile: string
  /** Sends a request and waits for its answer; throws {@link JavaError}. */
  request(op: string, parameters?: JsonObject, timeoutMs?: number): Promise<JsonObject>
  /** Ends the JVM at once. Harmless when it has ended. */
  stop(): Promise<void>
}

/** Runs a program that needs no control to its end, and returns the lines that it printed. */
export async function runJava(build: JavaBuild, mainClass: string): Promise<string[]> {
  const words = [...jvmArguments, '-cp', build.classPath, mainClass]
  const limits = { timeout: startTimeoutMs, maxBuffer: 2 ** 26 }
  const result = await promisify(execFile)('java', words, limits)
  return result.stdout.split('\n').filter((line) => line.startsWith('{'))
}

/** cglib and kryo of the older releases need this option on a newer JDK. */
const opened = '--add-opens=java.base/java.lang=ALL-UNNAMED'

/** The encoding must not depend on the machine's locale. */
const encoding = '-Dfile.encoding=UTF-8'

const jvmArguments = ['-Xmx256m', ...quickStart, encoding, opened] as const

/** Starts a JVM and waits until its program reports that it is ready. */
export async function startJava(options: JavaProgramOptions): Promise<JavaProgram> {
  const properties = { 'user.timezone': 'UTC', ...options.properties }
  return startProgram(
    'java',
    [
      ...(options.jvmArguments === undefined ? jvmArguments : [...options.jvmArguments, opened]),
      ...Object.entries(properties).map(([key, value]) => `-D${key}=${value}`),
      '-cp',
      options.build.classPath,
      options.mainClass,
      ...(options.arguments ?? []),
    ],
    options.logFile,
  )
}

/** Starts a program in any language that uses the same line protocol. */
export async function startProgram(
  command: string,
  words: readonly string[],
  logFile: string,
): Promise<JavaProgram> {
  await mkdir(join(logFile, '..'), { recursive: true })
  const log = openSync(logFile, 'w')
  const child = spawn(command, words, { stdio: ['pipe', 'pipe', log] }) as ControlledChild
  const program = new ControlledJava(child, logFile)
  try {
    await program.whenReady()
  } catch (error) {
    await program.stop()
    const text = readFileSync(logFile, 'utf8').slice(-4000)
    throw new Error(`${command} did not start:\n${text}`, { cause: error })
  }
  return program
}

type ControlledChild = ChildProcessByStdio<Writable, Readable, null>

interface Waiting {
  readonly resolve: (answer: JsonObject) => void
  readonly reject: (error: Error) => void
  readonly timer: NodeJS.Timeout
}

class ControlledJava implements JavaProgram {
  readonly logFile: string
  readonly #child: ControlledChild
  readonly #waiting = new Map<number, Waiting>()
  readonly #ready = Promise.withResolvers<void>()
  readonly #ended: Promise<unknown>
  #lastId = 0
  #endError: Error | undefined

  constructor(child: ControlledChild, logFile: string) {
    this.logFile = logFile
    this.#child = child
    this.#ended = once(child, 'close').catch(() => {})
    child.stdin.on('error', () => {})
    createInterface({ input: child.stdout }).on('line', (line) => this.#onLine(line))
    child.once('error', (error) => this.#onEnd(error))
    child.once('close', (code, signal) =>
      this.#onEnd(new Error(`the JVM ended (${signal ?? code}); see ${logFile}`)),
    )
    process.once('exit', this.#kill)
  }

  get pid(): number {
    return this.#child.pid!
  }

  async whenReady(): Promise<void> {
    const timer = setTimeout(() => this.#onEnd(new Error('start timeout')), startTimeoutMs)
    await this.#ready.promise.finally(() => clearTimeout(timer))
  }

  request(
    op: string,
    parameters: JsonObject = {},
    timeoutMs = requestTimeoutMs,
  ): Promise<JsonObject> {
    if (this.#endError !== undefined) return Promise.reject(this.#endError)
    const id = ++this.#lastId
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(id)
        reject(new Error(`${op} was not answered within ${timeoutMs} ms; see ${this.logFile}`))
      }, timeoutMs)
      this.#waiting.set(id, { resolve, reject, timer })
      this.#child.stdin.write(`${JSON.stringify({ id, op, ...parameters })}\n`)
    })
  }

  async stop(): Promise<void> {
    process.off('exit', this.#kill)
    this.#kill()
    await this.#ended
  }

  readonly #kill = (): void => void this.#child.kill('SIGKILL')

  #onLine(line: string): void {
    // Libraries print to stdout too.
    if (!line.startsWith('{')) return
    const answer = JSON.parse(line) as {
      id?: number
      ok?: JsonObject
      error?: Record<string, string>
    }
    if (answer.id === undefined) return this.#ready.resolve()
    const waiting = this.#waiting.get(answer.id)
    if (waiting === undefined) return
    this.#waiting.delete(answer.id)
    clearTimeout(waiting.timer)
    if (answer.error === undefined) waiting.resolve(answer.ok ?? {})
    else waiting.reject(new JavaError(answer.error))
  }

  #onEnd(error: Error): void {
    this.#endError = error
    this.#ready.reject(error)
    for (const { reject, timer } of this.#waiting.values()) {
      clearTimeout(timer)
      reject(error)
    }
    this.#waiting.clear()
  }
}
