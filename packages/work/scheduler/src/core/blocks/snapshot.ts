/** The section of a snapshot that has the blocks, and the outcomes that are in none. */
import { list, struct, text, uint } from '@settee/kit/internal/fields'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { firingFields, readFiring } from '../firing-fields.ts'
import type { State } from '../state.ts'
import { listIds } from './block.ts'
import { blockFields, outcomeRoom } from './commands.ts'
import { addOutcome } from './outcomes.ts'
import { makeBlock, restoreBlock } from './transitions.ts'

const storedBlocks = list(struct(blockFields))

export const blockSection = {
  isUsed: ({ blocks }: State): boolean => blocks.room !== undefined,
  write(writer: ByteWriter, { blocks }: State): void {
    outcomeRoom.write(writer, blocks.room!)
    const stored = Array.from(blocks.byWrite.values(), (one) => ({ ...one, job: one.job.name }))
    storedBlocks.write(writer, stored)
    uint.write(writer, blocks.outcomes.size)
    for (const firing of blocks.outcomes.values()) {
      text.write(writer, firing.job.name)
      firingFields.write(writer, firing)
    }
  },
  read(reader: ByteReader, state: State): void {
    const { blocks, jobs } = state
    const room = outcomeRoom.read(reader)
    for (const one of storedBlocks.read(reader))
      restoreBlock(state, makeBlock(jobs.get(one.job)!, one, listIds(one)))
    // The room may have shrunk since the last outcome was added.
    blocks.room = { maxCount: Infinity, maxBytes: Infinity }
    for (let count = uint.read(reader); count > 0; count--)
      addOutcome(state, readFiring(reader, jobs.get(text.read(reader))!))
    blocks.room = room
  },
}
