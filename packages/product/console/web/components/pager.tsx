/** The buttons that lead through the pages of a list. */
import { LeftOutlined, RightOutlined } from '@ant-design/icons'
import { Button } from 'antd'
import { useState, type ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'

/** Shows nothing for a list that has one page. */
export function Pager(props: {
  readonly label: string
  readonly onPrevious: (() => void) | false
  readonly onNext: (() => void) | false
}): ReactNode {
  const { t } = useMessages()
  const { label, onPrevious, onNext } = props
  if (!onPrevious && !onNext) return null
  return (
    <div className="pager">
      <span className="quiet digits">{label}</span>
      {onPrevious && (
        <Button icon={<LeftOutlined aria-hidden="true" />} onClick={onPrevious}>
          {t('common.previousPage')}
        </Button>
      )}
      {onNext && (
        <Button icon={<RightOutlined aria-hidden="true" />} iconPlacement="end" onClick={onNext}>
          {t('common.nextPage')}
        </Button>
      )}
    </div>
  )
}

/**
 * The state of a list whose pages the server returns by a cursor. Put `cursor` into the request, and
 * render `pager(next)` below the list, where `next` is the cursor of the next page if there is one.
 *
 * @param listKey names the list and its filter. The first page is shown whenever it changes.
 */
export function usePages<Cursor>(listKey = ''): {
  readonly cursor: Cursor | undefined
  readonly pager: (next: Cursor | undefined) => ReactNode
} {
  const { t } = useMessages()
  const [state, setState] = useState({ listKey, cursors: [] as readonly Cursor[] })
  const cursors = state.listKey === listKey ? state.cursors : []
  return {
    cursor: cursors.at(-1),
    pager: (next) => (
      <Pager
        label={t('common.page', { page: cursors.length + 1 })}
        onPrevious={
          cursors.length > 0 && (() => setState({ listKey, cursors: cursors.slice(0, -1) }))
        }
        onNext={next !== undefined && (() => setState({ listKey, cursors: [...cursors, next] }))}
      />
    ),
  }
}
