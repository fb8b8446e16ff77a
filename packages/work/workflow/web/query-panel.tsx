/** Runs the queries of a workflow. Each costs a replay, so nothing is asked until the operator clicks. */
import { addressOf, ask, Choice, Panel, useMessages } from '@settee/console/internal/web'
import { JsonField } from '@settee/durable/internal/web'
import { Button } from 'antd'
import { useState, type ReactNode } from 'react'
import type { WorkflowDetail } from '../src/api.ts'
import { workflows } from './api.ts'
import { workflowMessages } from './messages.ts'
import { Value } from './value-tree.tsx'

const timeoutMs = 60_000

export function QueryPanel({ detail }: { readonly detail: WorkflowDetail }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const [names, setNames] = useState<readonly string[]>()
  const [draft, setDraft] = useState({ name: '', value: '' })
  const [state, setState] = useState<{ text?: string; problem?: string; isLoading?: true }>({})
  const { workflow, id, run } = detail
  const { text, problem, isLoading = false } = state
  const hasNames = Boolean(names?.length)
  function onAnswer(answer: { text: string }): void {
    setState(hasNames ? answer : {})
    if (hasNames) return
    const listed = JSON.parse(answer.text) as string[]
    setNames(listed)
    setDraft({ name: listed[0] ?? '', value: '' })
  }
  function send(): void {
    const fields = hasNames && { name: draft.name, value: draft.value.trim() || undefined }
    const address = addressOf(workflows, 'query', { workflow, id, run, ...fields })
    setState({ isLoading: true })
    ask(address, AbortSignal.timeout(timeoutMs)).then(
      (answer) => onAnswer(answer as { text: string }),
      (error: unknown) => setState({ problem: (error as Error).message }),
    )
  }
  if (detail.isErased === true) return null
  return (
    <Panel title={t('queries')}>
      <div className="stack">
        {hasNames && (
          <>
            <Choice
              label={t('query.name')}
              value={draft.name}
              options={names!.map((name) => [name, name])}
              onChange={(name) => {
                setDraft({ ...draft, name })
                if (!isLoading) setState({})
              }}
            />
            <JsonField
              label={t('query.value')}
              hint={t('query.hint')}
              value={draft.value}
              onChange={(value) => setDraft({ ...draft, value })}
            />
          </>
        )}
        <div>
          <Button loading={isLoading} onClick={send}>
            {t(hasNames ? 'query.run' : 'query.list')}
          </Button>
        </div>
        <div aria-live="polite">
          {names?.length === 0 && <p className="quiet">{t('query.none')}</p>}
          {problem && <p className="error-text">{t.text(problem)}</p>}
          {text && (
            <Value detail={detail} value={{ source: '', length: text.length, text }} isOpen />
          )}
        </div>
      </div>
    </Panel>
  )
}
