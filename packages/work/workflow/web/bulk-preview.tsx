/** The dry run of a bulk action: how many workflows it reaches, some of them, and what it leaves out. */
import { change, useMessages } from '@settee/console/internal/web'
import { Sample } from '@settee/durable/internal/web'
import { useEffect, useState, type ReactNode } from 'react'
import type { BulkResult } from '../src/api.ts'
import { countOutcomes, isApplied, listSelected } from '../src/bulk-outcomes.ts'
import { linkToWorkflow, workflows } from './api.ts'
import { workflowMessages } from './messages.ts'

type Items = BulkResult['items']

export interface Preview {
  /** The request as JSON. */
  readonly question: string
  readonly items: Items
}

/** An operator who types changes the request with each key. */
const delayMs = 200
const pageSize = 100
const maxShownRefusals = 5

export function BulkPreview(props: {
  readonly question: string
  readonly onLoaded: (preview: Preview) => void
}): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { question, onLoaded } = props
  const [state, setState] = useState({ items: [] as Items, isDone: false, error: '' })
  useEffect(() => {
    let isCurrent = true
    async function load(earlier: Items, before?: string): Promise<void> {
      const request = { ...(JSON.parse(question) as object), limit: pageSize, before, dryRun: true }
      const page = (await change(workflows, 'bulk', request, {
        by: 'console',
        why: '',
      })) as BulkResult
      if (!isCurrent) return
      const items = [...earlier, ...page.items]
      setState({ items, isDone: page.next === null, error: '' })
      return page.next === null ? onLoaded({ question, items }) : load(items, page.next)
    }
    const fail = ({ message }: Error): void => setState({ items: [], isDone: true, error: message })
    const timer = setTimeout(() => void load([]).catch(fail), delayMs)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [question, onLoaded])
  const { items, isDone, error } = state
  if (error !== '')
    return (
      <p className="error-text" role="alert">
        {t.text(error)}
      </p>
    )
  const count = listSelected(items).length
  const { refused } = countOutcomes(items)
  return (
    <div role="status" className="toned-notice durable-text" data-tone="calm">
      <p>
        <b>{t(isDone ? 'bulk.count' : 'bulk.counting', { count })}</b>
      </p>
      <Sample ids={items.filter(isApplied).map(({ id }) => id)} count={count} />
      <Omissions items={items}>
        {refused > 0 ? <p>{t('bulk.impossible', { count: refused })}</p> : null}
      </Omissions>
    </div>
  )
}

/** @param props.children precede the refusals. */
export function Omissions(props: {
  readonly items: Items
  readonly children?: ReactNode
}): ReactNode {
  const { t } = useMessages(workflowMessages)
  const refusals = props.items.filter(({ outcome }) => outcome === 'refused')
  return (
    <>
      {countOutcomes(props.items).omitted.map(({ outcome, count }) => (
        <p key={outcome}>{t(`bulk.${outcome}`, { count })}</p>
      ))}
      {props.children}
      {refusals.slice(0, maxShownRefusals).map((one, index) => (
        <p key={index}>
          <a href={linkToWorkflow(one)}>{one.id}</a> · {t.text(one.why)}
        </p>
      ))}
    </>
  )
}
