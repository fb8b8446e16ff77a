/**
 * Loaded into a child process by `interruption.ts`. It counts the steps of the main thread, and
 * sends the process SIGKILL at the step whose number is in this file's URL.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import { isMainThread } from 'node:worker_threads'

type Operation = (this: unknown, ...args: unknown[]) => unknown

const lastStep = Number(new URL(import.meta.url).searchParams.get('step'))
const { closeSync, openSync, writeSync } = fs
const changes = 'appendFile copyFile link mkdir rename rm rmdir symlink truncate unlink writeFile'
/** A large file is written in many pieces of at least this size. Only the first two are steps. */
const bulkBytes = 256 * 1024
let stepCount = 0
let bulkCount = 0

/** @param prepare leaves the files as they are in the middle of an operation. */
function countStep(description: string, prepare?: () => void): void {
  if (++stepCount !== lastStep) return
  try {
    prepare?.()
  } finally {
    writeSync(2, `\nkilled ${description}\n`)
    process.kill(process.pid, 'SIGKILL')
  }
}

function watch(target: object, name: string, before: Operation, after?: Operation): void {
  const methods = target as Record<string, Operation>
  const original = methods[name]!
  methods[name] = function (...args) {
    const isBulk = args.some((one) => ArrayBuffer.isView(one) && one.byteLength >= bulkBytes)
    bulkCount = isBulk && target !== Socket.prototype ? bulkCount + 1 : 0
    if (bulkCount <= 2) before.apply(this, args)
    const result = original.apply(this, args)
    after?.apply(this, args)
    return result
  }
}

function countFileSteps(name: string, path: unknown, options: unknown): void {
  const isPath = typeof path === 'string'
  countStep(`before ${name}${isPath ? ` ${path}` : ''}`)
  if (!name.startsWith('writeFile') || !isPath) return
  const flag = (options as { flag?: string } | undefined)?.flag ?? 'w'
  countStep(`during ${name} ${path}`, () => closeSync(openSync(path, flag)))
}

async function watchFiles(): Promise<void> {
  for (const name of changes.split(' ')) {
    const count: Operation = (path, _data, options) => countFileSteps(name, path, options)
    watch(fs.promises, name, count)
    watch(fs, `${name}Sync`, count)
  }
  const countCreation: Operation = (path, flags) => {
    const { O_CREAT } = fs.constants
    const creates = typeof flags === 'number' ? (flags & O_CREAT) !== 0 : /[wa]/.test(String(flags))
    if (creates) countStep(`before creating ${String(path)}`)
  }
  watch(fs.promises, 'open', countCreation)
  for (const name of ['open', 'openSync']) watch(fs, name, countCreation)
  for (const name of ['write', 'writeSync', 'writev', 'writevSync']) {
    watch(fs, name, (descriptor) => Number(descriptor) > 2 && countStep(`before ${name}`))
  }
  await using handle = await fs.promises.open(import.meta.filename)
  for (const name of ['write', 'writev', 'writeFile', 'appendFile', 'truncate']) {
    watch(Object.getPrototypeOf(handle) as object, name, () => countStep(`before ${name}`))
  }
}

function watchConnections(): void {
  const countAt = (moment: string): Operation =>
    function () {
      // Pipes, such as the standard output, have no port.
      const { remotePort, connecting } = this as Socket
      if (remotePort !== undefined && !connecting) countStep(`${moment} sending to ${remotePort}`)
    }
  // Every write passes this method, and passes it again if it had to wait for the connection.
  watch(Socket.prototype, '_writeGeneric', countAt('before'), countAt('after'))
}

if (isMainThread) {
  await watchFiles()
  watchConnections()
  syncBuiltinESMExports()
  process.once('exit', () => countStep('before the exit'))
}
