/** The actions on all dead or all open firings of a job. Each acts only on those that it has counted. */
import { addressOf, ask, Sample, useMessages } from '@settee/console/internal/web'
import { useEffect, useState, type ReactNode } from 'react'
import type { FiringView, JobDetail } from '../src/api.ts'
import { jobs } from './api.ts'
import { Action } from './components.tsx'
import { pageMessages } from './page-messages.ts'

const kinds = {
  retryAll: { method: 'retry', fields: {}, only: 'dead' },
  cancelDead: { method: 'cancel', fields: { dead: true }, only: 'dead' },
  cancelAll: { method: 'cancel', fields: { all: true }, only: undefined },
} as const

interface Counted {
  readonly openCount?: number | undefined
  readonly listed?: string | undefined
  readonly items: readonly FiringView[]
}

export function BulkActions({ view }: { readonly view: JobDetail }): ReactNode {
  const { job, deadCount, openCount, managedBy } = view
  return (
    <>
      {deadCount > 0 && <BulkAction job={job} kind="retryAll" count={deadCount} />}
      {deadCount > 0 && !managedBy && <BulkAction job={job} kind="cancelDead" count={deadCount} />}
      {openCount > deadCount && !managedBy && (
        <BulkAction job={job} kind="cancelAll" count={openCount} />
      )}
    </>
  )
}

function BulkAction(props: {
  readonly job: string
  readonly kind: keyof typeof kinds
  readonly count: number
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { job, kind } = props
  const { method, fields, only } = kinds[kind]
  const [counted, setCounted] = useState<Counted>()
  const count = counted?.openCount ?? props.count
  const confirmation = t(kind, { count })
  return (
    <Action
      method={method}
      request={{ job, ...fields, listed: counted?.listed }}
      action={t(kind, { count: props.count })}
      confirmation={confirmation}
      title={`${confirmation} · ${job}`}
      isPrimary={method === 'retry'}
      isReady={counted !== undefined && count > 0}
      onOpen={() => setCounted(undefined)}
    >
      {counted === undefined ? (
        <Counter job={job} only={only} onCounted={setCounted} />
      ) : (
        <Sample
          count={count}
          lines={counted.items
            .filter(({ isOpen }) => isOpen)
            .map(({ id, key, status }) => `#${id} · ${t(status)} · ${key}`)}
        />
      )}
    </Action>
  )
}

/** Counts the firings once, when the dialog opens. */
function Counter(props: {
  readonly job: string
  readonly only: 'dead' | undefined
  readonly onCounted: (counted: Counted) => void
}): ReactNode {
  const { job, only, onCounted } = props
  const [problem, setProblem] = useState('')
  useEffect(() => {
    const closed = new AbortController()
    ask(addressOf(jobs, 'firings', { job, only, limit: 5 }), closed.signal).then(
      (answer) => onCounted(answer as Counted),
      (error: Error) => closed.signal.aborted || setProblem(error.message),
    )
    return () => closed.abort()
  }, [job, only, onCounted])
  return <p className={problem && 'error-text'}>{problem || '…'}</p>
}
