/** Serves the backup of one range at a time to one connection, chunk by chunk. */
import { refuse } from '../core/commands.ts'
import { jsonReply, type BackupChunk, type Reply } from '../protocol/messages.ts'
import type { RangeServer } from './range-server.ts'

interface Copy {
  readonly id: string
  readonly chunks: Iterator<Uint8Array, unknown>
  readonly summary: BackupChunk['summary']
  /** The latest chunk, for a client that repeats its request. */
  number: number
  reply?: Reply
}

export class Backups {
  #copy: Copy | undefined

  async read(range: RangeServer, id: string, number: number): Promise<Reply> {
    if (number === 0 && this.#copy?.id !== id) {
      if (!range.isServing) return range.redirect()
      await range.group.read(() => {
        // A repeated request may have started the copy meanwhile.
        if (this.#copy?.id !== id) this.#copy = capture(range, id)
      })
    }
    const copy = this.#copy
    if (copy?.id === id && copy.number === number - 1) {
      const next = copy.chunks.next()
      const data = next.done === true ? undefined : Buffer.from(next.value).toString('base64')
      copy.number = number
      copy.reply = jsonReply({ data, summary: copy.summary } satisfies BackupChunk)
    }
    if (copy?.id === id && copy.number === number) return copy.reply!
    const message = `the connection to the node that was copying ${range.group.name} was lost`
    return refuse('SETTEE_KV_REVISION_GONE', message)
  }
}

function capture({ machine }: RangeServer, id: string): Copy {
  const { revision, items, locks } = machine.store
  const summary = { revision, keyCount: items.size, lockCount: locks.size }
  return { id, chunks: machine.snapshot()[Symbol.iterator](), summary, number: -1 }
}
