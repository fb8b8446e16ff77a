/** What the writer and the reader of the fixture of Raft's group directory share. */
import { join } from 'node:path'
import { startRaftNode, type RaftNode, type StateMachine } from '@settee/raft'

export interface DirectoryRecord {
  /** The port of the founder `a`, which has left, and that of `b`, whose folder the fixture holds. */
  readonly ports: { readonly a: number; readonly b: number }
  /** The groups that have counted to 1. */
  readonly groups: readonly string[]
}

export function startNode(
  folder: string,
  name: 'a' | 'b',
  ports: DirectoryRecord['ports'],
): Promise<RaftNode> {
  return startRaftNode({
    name,
    dir: join(folder, name),
    members: { a: `127.0.0.1:${ports.a}` },
    address: `127.0.0.1:${ports[name]}`,
    join: name === 'b',
    requestTimeoutMs: 60_000,
  })
}

/** Each command adds a number, and returns the sum. */
export function createCounter(): StateMachine<number, number> {
  let sum = 0
  return {
    apply: (amount) => (sum += amount),
    snapshot: () => Buffer.from(String(sum)),
    restore: (bytes) => void (sum = Number(Buffer.from(bytes).toString())),
  }
}
