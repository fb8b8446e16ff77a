/** The panels with the error and with the log lines of a saga or workflow. */
import { Panel, useMessages, useServerNow } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Diagnosis } from '../src/api.ts'
import { stepLabel } from './components.tsx'
import { durablePageMessages } from './page-messages.ts'

export function FailurePanel({ failure }: Diagnosis): ReactNode {
  const { t } = useMessages(durablePageMessages)
  if (failure === undefined) return null
  return (
    <Panel title={t('failure')} aside={stepLabel(t, failure.step)} className="stack durable-text">
      {failure.errors.map((error, index) => (
        <p key={index}>{index === 0 ? <b>{error}</b> : t('failure.cause', { error })}</p>
      ))}
      {failure.stack && (
        <pre className="durable-lines" tabIndex={0}>
          {failure.stack}
        </pre>
      )}
    </Panel>
  )
}

export function LogPanel({ log = [] }: Diagnosis): ReactNode {
  const { t, format } = useMessages(durablePageMessages)
  const now = useServerNow()
  return (
    <Panel title={t('lines')} className="stack">
      {log.length > 0 && (
        <div className="durable-lines" tabIndex={0}>
          {log.map(({ at, text }, index) => (
            <LogLine key={index} time={format.time(at, now)} text={text} />
          ))}
        </div>
      )}
      <p className="quiet">{t('lines.hint')}</p>
    </Panel>
  )
}

/** Further lines are folded, because each failed attempt logs a whole stack. */
function LogLine({ time, text }: Readonly<Record<'time' | 'text', string>>): ReactNode {
  const [first, ...rest] = text.split('\n')
  const head = (
    <>
      <span className="quiet">{time}</span> {first}
    </>
  )
  if (rest.length === 0) return <div>{head}</div>
  return (
    <details>
      <summary>{head}</summary>
      {rest.join('\n')}
    </details>
  )
}
