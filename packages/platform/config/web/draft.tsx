/** Unpublished edits. A draft is based on the version that was current when editing began. */
import { useMessages } from '@settee/console/internal/web'
import { Button } from 'antd'
import { useReducer, type ReactNode } from 'react'
import type { DocumentKey } from './history.tsx'
import { pageMessages } from './page-messages.ts'

type Values = Readonly<Record<string, string | null>>

interface StoredDraft {
  readonly values: Values
  readonly baseVersion: number
}

/** Drafts outlive their pages. They may contain secrets, so they are kept only in memory. */
const drafts = new Map<string, StoredDraft>()

addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault()
})

export function useDraft({ namespace, group, dataId }: DocumentKey, version: number) {
  const id = JSON.stringify([namespace, group, dataId])
  const [, render] = useReducer((count: number) => count + 1, 0)
  const { values, baseVersion } = drafts.get(id) ?? { values: {} as Values, baseVersion: version }
  function store(draft: StoredDraft | undefined): void {
    if (draft === undefined) drafts.delete(id)
    else drafts.set(id, draft)
    render()
  }
  return {
    values,
    version,
    isOutdated: baseVersion !== version,
    set: (key: string, value: string | null) =>
      store({ baseVersion, values: { ...values, [key]: value } }),
    rebase: () => store({ values, baseVersion: version }),
    discard: () => store(undefined),
  }
}

export type Draft = ReturnType<typeof useDraft>

/** @param props.children the buttons that publish the draft. */
export function DraftBar(props: {
  readonly draft: Draft
  readonly children: ReactNode
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { values, version, isOutdated, rebase, discard } = props.draft
  const count = Object.keys(values).length
  if (count === 0) return null
  return (
    <div className="pager config-draft">
      {isOutdated ? (
        <>
          <span className="error-text" role="status">
            {t('draftOutdated', { version })}
          </span>
          <Button onClick={rebase}>{t('rebase', { version })}</Button>
        </>
      ) : (
        <span className="quiet">{t('edited', { count })}</span>
      )}
      <Button onClick={discard}>{t('discard')}</Button>
      {props.children}
    </div>
  )
}
