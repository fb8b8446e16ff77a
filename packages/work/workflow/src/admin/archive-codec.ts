/** The fields that the archive's record of a workflow has in addition to those of a saga. */
import { createCodec } from '@settee/durable/internal/server'
import { keyOfRequest } from '@settee/scheduler/internal/histories'
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'

/**
 * In files, a longer history is archived without its large values, so that one record cannot displace the
 * others. Both lengths are in characters.
 */
const maxHistoryLength = 2 ** 25
const maxKeptLength = 2 ** 12
/** Why a run has ended. @format */
const ends = { finished: 0, continued: 1, terminated: 2 }

export const workflowCodec = createWorkflowCodec(isTooLong)
/** A table has no size limit, so it stores every history whole. */
export const wholeWorkflowCodec = createWorkflowCodec(() => false)

function createWorkflowCodec(omitsValues: typeof isTooLong) {
  return createCodec({
    historyOf(firing) {
      const { entries, signals } = firing.history!
      if (!omitsValues(firing)) return { entries, signals }
      return {
        // The value of an entry follows its first line.
        entries: entries.map((text) =>
          text.length > maxKeptLength ? text.split('\n', 1)[0]! : text,
        ),
        signals: signals.map((one) =>
          one.text.length > maxKeptLength ? { ...one, text: abridgeSignal(one.text) } : one,
        ),
      }
    },
    write(firing, writer) {
      const { summary = '', result = '', generation = 0, parent, ...flags } = firing.history!
      writer.text(summary)
      writer.text(result)
      writer.number(generation)
      writer.sharedText(parent?.job ?? '')
      writer.text(parent?.id ?? '')
      writer.number(endOf(firing))
      writer.number(Number(flags.isTrimmed === true || omitsValues(firing)))
    },
    read(firing, reader) {
      const [summary, result, generation] = [reader.text(), reader.text(), reader.number()]
      const [job, id] = [reader.text(), reader.text()]
      const [end, isTrimmed] = [reader.number(), reader.number() === 1]
      const isContinued = end === ends.continued
      if (end === ends.terminated) firing.stop = 'cancelled'
      const parent = job === '' ? undefined : { job, id }
      Object.assign(firing.history!, {
        summary,
        result,
        generation,
        parent,
        isContinued,
        isTrimmed,
      })
    },
  })
}

/** A request keeps its key, so that it is still recognised when it is repeated. */
function abridgeSignal(text: string): string {
  const request = keyOfRequest(text)
  return request === undefined ? '' : JSON.stringify({ request })
}

function endOf(firing: Firing): number {
  if (firing.history!.isContinued === true) return ends.continued
  return isTerminated(firing) ? ends.terminated : ends.finished
}

function isTooLong({ history }: Firing): boolean {
  return history!.entriesLength + history!.signalsLength > maxHistoryLength
}
