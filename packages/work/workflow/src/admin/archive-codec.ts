/** The fields that the archive's record of a workflow has in addition to those of a saga. */
import { createCodec } from '@settee/saga/internal/family'
import type { Firing } from '@settee/scheduler/internal/module'

/**
 * In files, a longer history is archived without its large values, so that one record cannot displace the
 * others. Both lengths are in characters.
 */
const maxHistoryLength = 2 ** 25
const maxKeptLength = 2 ** 12

export const workflowCodec = createWorkflowCodec(isTooLong)
/** A table has no size limit, so it stores every history whole. */
export const wholeWorkflowCodec = createWorkflowCodec(() => false)

function createWorkflowCodec(omitsValues: typeof isTooLong) {
  return createCodec({
    historyOf(firing) {
      const { entries, signals } = firing.memory!
      if (!omitsValues(firing)) return { entries, signals }
      return {
        // The value of an entry follows its first line.
        entries: entries.map((text) =>
          text.length > maxKeptLength ? text.split('\n', 1)[0]! : text,
        ),
        signals: signals.map((one) =>
          one.text.length > maxKeptLength ? { ...one, text: '' } : one,
        ),
      }
    },
    write(firing, writer) {
      const { summary = '', result = '', generation = 0, parent, ...flags } = firing.memory!
      writer.text(summary)
      writer.text(result)
      writer.number(generation)
      writer.sharedText(parent?.job ?? '')
      writer.text(parent?.id ?? '')
      writer.number(Number(flags.isContinued === true))
      writer.number(Number(flags.isTrimmed === true || omitsValues(firing)))
    },
    read({ memory }, reader) {
      const [summary, result, generation] = [reader.text(), reader.text(), reader.number()]
      const [job, id] = [reader.text(), reader.text()]
      const [isContinued, isTrimmed] = [reader.number() === 1, reader.number() === 1]
      const parent = job === '' ? undefined : { job, id }
      Object.assign(memory!, { summary, result, generation, parent, isContinued, isTrimmed })
    },
  })
}

function isTooLong({ memory }: Firing): boolean {
  return memory!.entriesLength + memory!.signalsLength > maxHistoryLength
}
