/**
 * Dialogs that change a group. Each shows how many messages are affected before the change is made.
 */
import { change, Choice, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { useEffect, useState, type ReactNode } from 'react'
import type { GroupView, Move } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { mq } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { TimeField } from './components.tsx'

export function DeadDialogs(props: {
  readonly topic: string
  readonly group: string
  /** The selected offsets, or the total count to select all. */
  readonly which: readonly number[] | number
  readonly onDone?: () => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { topic, group, which, onDone = () => {} } = props
  const isAll = typeof which === 'number'
  const count = isAll ? which : which.length
  return (['revive', 'discard'] as const).map((method) => (
    <ReasonDialog
      key={method}
      api={mq}
      method={method}
      request={{
        topic,
        group,
        ...(isAll ? method === 'discard' && { all: true } : { offsets: which }),
      }}
      action={t(isAll ? `${method}All` : method, { count })}
      subject={`${toWrittenTopic(topic)} → ${group}`}
      isPrimary={method === 'revive'}
      onDone={onDone}
    >
      <p>{t(`${method}Hint`, { count, group })}</p>
    </ReasonDialog>
  ))
}

interface MoveProps {
  readonly view: GroupView
  readonly method: 'replay' | 'skip'
}

const moves = {
  replay: { field: 'from', presets: ['10m', '1h', '1d', 'start', 'time'] },
  skip: { field: 'to', presets: ['1d', '1h', '10m', 'end', 'time'] },
} as const

/**
 * Submits the previewed offset, so the result does not depend on how long the operator takes to
 * confirm.
 */
export function MoveDialog(props: MoveProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { method } = props
  const { topic, group } = props.view
  const [move, setMove] = useState<Move>()
  return (
    <ReasonDialog
      api={mq}
      method={method}
      request={{ topic, group, [moves[method].field]: `@${move?.offset}` }}
      action={t(method)}
      subject={`${toWrittenTopic(topic)} → ${group}`}
      isReady={move !== undefined}
    >
      <p>{t(`${method}Hint`)}</p>
      <Position {...props} onMove={setMove} />
      <p className="toned-notice" data-tone="waiting" role="status">
        {move === undefined ? '…' : t(`${method}Count`, move)}
      </p>
    </ReasonDialog>
  )
}

function Position(props: MoveProps & { readonly onMove: (move?: Move) => void }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { method, onMove } = props
  const { topic, group } = props.view
  const { field, presets } = moves[method]
  const [{ preset, position }, setChoice] = useState<Record<'preset' | 'position', string>>({
    preset: presets[0],
    position: presets[0],
  })
  const [problem, setProblem] = useState('')
  useEffect(() => {
    if (position === 'time' || position === '') return
    let isCurrent = true
    change(mq, method, { topic, group, [field]: position, dryRun: true }, { by: '', why: '' }).then(
      (move) => isCurrent && onMove(move as Move),
      (error: Error) => isCurrent && setProblem(error.message),
    )
    return () => {
      isCurrent = false
      onMove()
      setProblem('')
    }
  }, [topic, group, method, field, position, onMove])
  return (
    <>
      <label>
        {t(field)}
        <Choice
          label={t(field)}
          value={preset}
          options={presets.map((one) => [one, t(`position.${one}`)])}
          onChange={(next) => setChoice({ preset: next, position: next })}
        />
      </label>
      {preset === 'time' ? (
        <TimeField
          label={t('position.time')}
          onChange={(next) => setChoice({ preset, position: next })}
        />
      ) : null}
      {problem === '' ? null : <p className="error-text">{t.text(problem)}</p>}
    </>
  )
}
