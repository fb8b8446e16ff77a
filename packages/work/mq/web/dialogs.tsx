/**
 * Dialogs that change a group. Each shows how many messages are affected before the change is made.
 */
import { change, Choice, ReasonDialog, Sample, useMessages } from '@settee/console/internal/web'
import { useEffect, useState, type ReactNode } from 'react'
import type { DeadLetter, GroupView, Move } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { mq } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { TimeField } from './components.tsx'

/** The dead letters that a dialog acts on. */
export interface DeadSelection {
  /** Absent for all dead letters that there were at `diedBy`. */
  readonly offsets?: readonly number[]
  readonly diedBy?: number | undefined
  readonly count: number
  /** The oldest of them, for the sample. */
  readonly items: readonly DeadLetter[]
}

interface DeadProps {
  readonly topic: string
  readonly group: string
  readonly selection: DeadSelection
}

export function DeadDialogs(props: DeadProps): ReactNode {
  return (['revive', 'discard'] as const).map((method) => (
    <DeadDialog key={method} method={method} {...props} />
  ))
}

/** While it is open, its selection can shrink but never grow, and never becomes "all". */
export function DeadDialog(
  props: DeadProps & { readonly method: 'revive' | 'discard' },
): ReactNode {
  const { t } = useMessages(pageMessages)
  const { topic, group, method, selection } = props
  const [opened, setOpened] = useState<DeadSelection>()
  const { diedBy, ...shown } = opened ?? selection
  const offsets = shown.offsets?.filter((one) => selection.offsets?.includes(one))
  const count = offsets?.length ?? shown.count
  const items = shown.items.filter(({ offset }) => offsets?.includes(offset!) ?? true)
  const labelOf = (one: readonly number[] | undefined): string =>
    one === undefined ? t(`${method}All`) : t(method, { count: one.length })
  return (
    <ReasonDialog
      api={mq}
      method={method}
      request={{
        topic,
        group,
        diedBy,
        ...(offsets
          ? { offsets }
          : { maxCount: count, ...(method === 'discard' && { all: true }) }),
      }}
      action={labelOf(selection.offsets)}
      confirmation={labelOf(offsets)}
      title={`${labelOf(offsets)} · ${toWrittenTopic(topic)} → ${group}`}
      isPrimary={method === 'revive'}
      isReady={count > 0}
      onOpen={() => setOpened(selection)}
    >
      <p>{count === 0 ? t('noneDead') : t(`${method}Hint`, { count, group })}</p>
      <Sample
        count={count}
        lines={items.map(({ offset, keys, reason }) =>
          [`@${offset}`, keys.join(', '), t.text(reason)].filter(Boolean).join(' · '),
        )}
      />
    </ReasonDialog>
  )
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
  const skipsNothing = method === 'skip' && move?.count === 0
  return (
    <ReasonDialog
      api={mq}
      method={method}
      request={{ topic, group, [moves[method].field]: `@${move?.offset}` }}
      action={t(method)}
      subject={`${toWrittenTopic(topic)} → ${group}`}
      isReady={move !== undefined && !skipsNothing}
    >
      <p>{t(`${method}Hint`)}</p>
      <Position {...props} onMove={setMove} />
      <p className="toned-notice" data-tone="waiting" role="status">
        {move === undefined ? '…' : t(skipsNothing ? 'skipNone' : `${method}Count`, move)}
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
