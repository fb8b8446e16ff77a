/** The buttons that lead through the pages of a list. */
import { LeftOutlined, RightOutlined } from '@ant-design/icons'
import { Button } from 'antd'
import { useEffect, useRef, useState, type ReactNode } from 'react'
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
 * If rows can leave the list, pass `isEmpty` too: a page that loses its last row shows the previous one.
 *
 * @param listKey names the list and its filter. The first page is shown whenever it changes.
 */
export function usePages<Cursor>(listKey = ''): {
  readonly cursor: Cursor | undefined
  readonly pager: (next: Cursor | undefined, isEmpty?: boolean) => ReactNode
} {
  const { t } = useMessages()
  const [state, setState] = useState({ listKey, cursors: [] as readonly Cursor[] })
  if (state.listKey !== listKey) setState({ listKey, cursors: [] })
  const cursors = state.listKey === listKey ? state.cursors : []
  const goBack = (): void => setState({ listKey, cursors: cursors.slice(0, -1) })
  return {
    cursor: cursors.at(-1),
    pager: (next, isEmpty = false) => (
      <>
        {cursors.length > 0 && <WhenEmptied key={cursors.length} isEmpty={isEmpty} run={goBack} />}
        <Pager
          label={t('common.page', { page: cursors.length + 1 })}
          onPrevious={cursors.length > 0 && goBack}
          onNext={next !== undefined && (() => setState({ listKey, cursors: [...cursors, next] }))}
        />
      </>
    ),
  }
}

/** Ignores a page that is empty from the start, because its rows may still be loading. */
function WhenEmptied({
  isEmpty,
  run,
}: {
  readonly isEmpty: boolean
  readonly run: () => void
}): null {
  const hadRows = useRef(false)
  useEffect(() => {
    if (isEmpty && hadRows.current) run()
    hadRows.current = !isEmpty
  })
  return null
}
