/** What the rows of sagas and workflows in the archive's table share. */
import { toViewJson, type TableLayout } from '@settee/boot/internal/archive'
import type { Firing } from '@settee/scheduler/internal/module'
import { splitName } from './kind.ts'

/** Takes the place of a message that was erased. @format */
export const erasedText = '(erased)'

/** The columns of a view that {@link describeFiring} fills. They are documented, and must not change. */
export const firingColumns: TableLayout<Firing>['views'][string] = {
  name: 'name',
  version: { fact: 0, type: 'text' },
  id: 'key',
  run_id: 'id',
  application: 'application',
  status: 'status',
  reason: { fact: 1, type: 'text' },
  trace_id: { fact: 2, type: 'text' },
  input: 'input',
  result: 'result',
  started_at: 'startedAt',
  ended_at: 'endedAt',
  erased_at: 'erasedAt',
}

const identityColumns = {
  name: 'name',
  id: 'key',
  run_id: 'id',
  status: 'status',
  ended_at: 'endedAt',
} as const

/** @param fact the position of the error code among the facts of a row. */
export function defineSearchViews(kind: string, fact: number): TableLayout<Firing>['views'] {
  return {
    [`settee_${kind}_errors`]: {
      ...identityColumns,
      error_code: { fact, type: 'text', isRequired: true },
    },
    [`settee_${kind}_attributes`]: { ...identityColumns, attribute: 'attribute', value: 'value' },
  }
}

export function describeFiring(firing: Firing, { status, why }: Record<'status' | 'why', string>) {
  const { name, version } = splitName(firing.job)
  const traceId = firing.runs[0]?.attempts.at(-1)?.traceId
  const facts = [version, why || null, traceId || null]
  return { name, key: firing.key, application: firing.job.policy.app, status, facts }
}

export function sizeOfFiring({ payload, trace, history }: Firing): number {
  const { entriesLength, signalsLength, result = '', rows } = history!
  return (
    2000 +
    trace.length +
    (rows?.payloadLength ?? payload.length) +
    entriesLength +
    signalsLength +
    result.length
  )
}

/** Returns null if the value is unreadable, because it must not keep other records from the table. */
export function formatForView(read: () => unknown): string | null {
  try {
    return toViewJson(read())
  } catch {
    return null
  }
}
