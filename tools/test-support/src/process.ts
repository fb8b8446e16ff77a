/** A child process of a test, with its output and its messages. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { onCleanUp, type Owner, type untilExit } from './owner.ts'

/**
 * The main file of the `settee` command. The runner of the system and integration tests merges the
 * command's sources into few files, which start three times as fast.
 */
export const commandFile: string =
  process.env['MERGED_COMMAND'] ??
  fileURLToPath(new URL('../../../packages/product/settee/bin/settee.js', import.meta.url))

export interface ProcessResult {
  /** Null if a signal has ended the process. */
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Starts a program, and kills it when `owner` ends. By default it has no standard input. */
export function startProcess(
  owner: Owner | typeof untilExit,
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): TestProcess {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options })
  const started = new TestProcess(child)
  onCleanUp(owner, () => started.kill())
  return started
}

/** Runs `node ARGS`, with Settee's packages resolved to their sources. A URL stands for its file. */
export function startNode(
  owner: Owner | typeof untilExit,
  args: readonly (string | URL)[],
  options: SpawnOptions = {},
): TestProcess {
  const words = args.map((word) => (word instanceof URL ? fileURLToPath(word) : word))
  return startProcess(owner, process.execPath, ['--conditions=@settee/source', ...words], options)
}

/** Like {@link startNode}, with an IPC channel. The child prints to the output of the test. */
export function forkNode(
  owner: Owner | typeof untilExit,
  args: readonly (string | URL)[],
  options: SpawnOptions = {},
): TestProcess {
  return startNode(owner, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], ...options })
}

export class TestProcess {
  readonly child: ChildProcess
  /** Resolves when the process has exited and all its output has arrived. */
  readonly ended: Promise<ProcessResult>
  /** What the process has printed so far, if the stream is a pipe. */
  stdout = ''
  stderr = ''
  /** Both streams, in the order of arrival. */
  output = ''
  readonly #exited: Promise<unknown>
  readonly #onOutput = new Set<() => void>()

  constructor(child: ChildProcess) {
    this.child = child
    this.#exited = once(child, 'exit')
    // The child's own `close` is not emitted if the parent has closed the IPC channel.
    const closed = [this.#collect('stdout'), this.#collect('stderr')]
    this.ended = Promise.all([this.#exited, ...closed]).then(() => ({
      code: child.exitCode,
      stdout: this.stdout,
      stderr: this.stderr,
    }))
  }

  /** Resolves with all text of `stream` once it matches. Rejects if the process ends first. */
  async waitFor(
    pattern: RegExp,
    stream: 'stdout' | 'stderr' | 'output' = 'stdout',
  ): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>()
    const check = (): void => {
      if (pattern.test(this[stream])) resolve(this[stream])
    }
    this.#onOutput.add(check)
    check()
    try {
      return await Promise.race([promise, this.#rejectAtEnd(String(pattern))])
    } finally {
      this.#onOutput.delete(check)
    }
  }

  /** Resolves with the next IPC message from now on. Rejects if the process ends first. */
  async nextMessage<Message = unknown>(): Promise<Message> {
    const [message] = await Promise.race([
      once(this.child, 'message'),
      this.#rejectAtEnd('a message'),
    ])
    return message as Message
  }

  /** Sends a signal, unless the process has exited, and waits for the exit. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    // A program that could not be started has no id, and `ended` reports that.
    if (this.child.pid === undefined) return
    this.child.kill(signal)
    await this.#exited
  }

  async #collect(name: 'stdout' | 'stderr'): Promise<void> {
    const stream = this.child[name]
    if (!stream) return
    stream.setEncoding('utf8').on('data', (text: string) => {
      this[name] += text
      this.output += text
      for (const check of this.#onOutput) check()
    })
    await once(stream, 'close')
  }

  async #rejectAtEnd(expected: string): Promise<never> {
    const { code } = await this.ended
    throw new Error(
      `ended with ${code ?? this.child.signalCode} before ${expected}\n${this.output}`,
    )
  }
}
