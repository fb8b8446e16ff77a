/**
 * The empty state of the trace store. It explains how to export traces from Settee and other SDKs.
 */
import { CodeSnippet, EmptyState, useAnswer, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { observe } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { traceSnippet } from './snippet.ts'

export function NoTraces(): ReactNode {
  const { t } = useMessages(pageMessages)
  const { data } = useAnswer(observe, 'store')
  return (
    <EmptyState title={t('list.emptyTitle')} hint={t('list.emptyHint')}>
      <CodeSnippet code={traceSnippet} />
      {data === undefined || data.otlpAddress === '' ? null : (
        <>
          <p>{t('list.emptyOtlp')}</p>
          <CodeSnippet code={`export OTEL_EXPORTER_OTLP_ENDPOINT=${data.otlpAddress}`} />
        </>
      )}
    </EmptyState>
  )
}
