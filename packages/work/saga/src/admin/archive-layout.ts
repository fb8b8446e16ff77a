/** An ended saga as a row of the archive's table, the SQL views of those rows, and its erased form. */
import { readValue, writeValue } from '@settee/bolt/internal'
import type { TableLayout } from '@settee/boot/internal/archive'
import {
  defineSearchViews,
  describeFiring,
  erasedText,
  firingColumns,
  formatForView,
  sizeOfFiring,
} from '@settee/durable/internal/server'
import { isErased, type Firing, type Remains } from '@settee/scheduler/internal/module'
import { errorCodeOf } from './error-code.ts'
import { readEntry } from './log-views.ts'
import { outcomeOf } from './outcome.ts'

/** The names and meanings of the views' columns are documented, and must not change. */
export const sagaLayout: TableLayout<Firing> = {
  usualStatus: 'succeeded',
  isPartitioned: true,
  views: {
    settee_sagas: firingColumns,
    settee_saga_steps: {
      name: 'name',
      id: 'key',
      run_id: 'id',
      saga_ended_at: 'endedAt',
      number: { child: 0, type: 'integer' },
      step: { child: 1, type: 'text' },
      status: { child: 2, type: 'text' },
      error: { child: 3, type: 'text' },
      ended_at: { child: 4, type: 'time' },
    },
    ...defineSearchViews('saga', 3),
  },
  rowOf(firing) {
    const outcome = outcomeOf(firing)
    const endings = firing
      .history!.entries.filter((text) => text.includes('"is":"end"'))
      .map(readEntry)
      .filter((entry) => entry?.is === 'end')
    const readResults = () =>
      Object.fromEntries(endings.flatMap(({ writes }) => Object.entries(writes ?? {})))
    const row = describeFiring(firing, outcome)
    return {
      ...row,
      facts: [...row.facts, errorCodeOf({ firing }) ?? null],
      children: endings.map(({ key, status, error, at }, i) => [
        i + 1,
        key,
        status,
        error ?? null,
        Math.trunc(at),
      ]),
      input: formatForView(() => (readValue(firing.payload) as unknown[])[0]),
      result: isErased(firing) ? null : formatForView(readResults),
    }
  },
  sizeOf: sizeOfFiring,
}

/** Only these fields are kept, so that a field which a later release adds is erased by default. */
// prettier-ignore
const keptFields = [
  'is', 'at', 'key', 'shape', 'isFinal', 'until', 'status', 'next', 'retryMs', 'isHopeless', 'to',
  'index', 'verdict', 'event', 'order', 'by',
]
const messageFields = ['error', 'why', 'refusal']

/** Keeps the steps and events of the log with their times and outcomes, and nothing of their data. */
export function remainsOfSaga({ history }: Firing): Remains {
  const signals = history!.signals.map(({ at, text }) => ({ at, text: eraseFields(text) }))
  return { entries: history!.entries.map(eraseFields), signals, summary: '', result: '' }
}

/** An unreadable text becomes empty, and so stays unreadable. */
function eraseFields(text: string): string {
  try {
    const fields = Object.entries(readValue(text) as object).flatMap(
      ([name, value]): [string, unknown][] => {
        if (messageFields.includes(name)) return [[name, value && erasedText]]
        return keptFields.includes(name) ? [[name, value]] : []
      },
    )
    return writeValue(Object.fromEntries(fields))!
  } catch {
    return ''
  }
}
