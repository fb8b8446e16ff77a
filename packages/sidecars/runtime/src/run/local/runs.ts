/**
 * The running `settee runtime run` commands of this user. Each listens on a socket, sends its
 * description to whoever connects, and stops on request. Unlike a stored process id, a socket never
 * leads to another program.
 */
import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { openSocketFolder } from './folders.ts'
import { connectLines, LineSocket } from './line-socket.ts'

export interface RunDescription {
  /** Of a command that runs one application. */
  readonly appId?: string
  readonly appPort?: number
  /** Of its HTTP API, as soon as that listens. */
  readonly apiAddress?: string | undefined
  /** The real path, of a command that runs a file. */
  readonly runFile?: string
}

export interface Run extends RunDescription {
  /** Resolves when the command has exited. */
  stop(): Promise<void>
}

/** The wait for the description of a run, which may be suspended. */
const answerTimeoutMs = 10_000
/** A newer socket that refuses connections may be about to listen. */
const staleSocketMs = 60_000

const ownName = `run-${randomBytes(8).toString('hex')}`

/** Lists this process until it exits. Without a folder for sockets, it stays unlisted. */
export async function registerRun(describe: () => RunDescription, stop: () => void): Promise<void> {
  const folder = openSocketFolder()
  if (folder === undefined) return
  const path = join(folder, ownName)
  const server = createServer((socket) => {
    const peer = new LineSocket(socket.unref())
    peer.write(JSON.stringify(describe()))
    void peer.read().then((line) => line === 'stop' && stop())
  })
  process.once('exit', () => rmSync(path, { force: true }))
  await new Promise<unknown>((resolve) => {
    server.on('error', resolve).on('listening', resolve).listen(path).unref()
  })
}

/** The runs of other processes. */
export async function listRuns(): Promise<readonly Run[]> {
  const folder = openSocketFolder()
  if (folder === undefined) return []
  const names = readdirSync(folder).filter((name) => name.startsWith('run-') && name !== ownName)
  const runs = await Promise.all(names.map((name) => readRun(join(folder, name))))
  return runs.filter((run) => run !== undefined)
}

async function readRun(path: string): Promise<Run | undefined> {
  const peer = await connectLines(path)
  if (peer === undefined) {
    const createdAtMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (Date.now() - createdAtMs > staleSocketMs) rmSync(path, { force: true })
    return undefined
  }
  peer.socket.setTimeout(answerTimeoutMs, () => peer.socket.destroy())
  const line = await peer.read()
  peer.socket.destroy()
  if (line === undefined) return undefined
  return { ...(JSON.parse(line) as RunDescription), stop: () => stopRun(path) }
}

async function stopRun(path: string): Promise<void> {
  const peer = await connectLines(path)
  peer?.write('stop')
  await peer?.closed
}
