/** Components that the pages of sagas and workflows share. */
import type { Translate } from '@settee/console/internal/messages'
import { Label, linkTo, useServerNow, useMessages, type Tone } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { WaitView } from '../src/api.ts'
import { stepKeyOf } from '../src/core/step-key.ts'
import { undoSuffix } from '../src/core/step-key.ts'
import { shownStatusOf } from '../src/labels.ts'
import { durablePageMessages } from './page-messages.ts'
import './components.css'

export type Translator = Translate<keyof typeof durablePageMessages.en>

const tones: Readonly<Record<string, Tone>> = {
  dead: 'bad',
  troubled: 'bad',
  unreadable: 'bad',
  failed: 'bad',
  unknown: 'bad',
  abandoned: 'bad',
  terminated: 'bad',
  queued: 'waiting',
  paused: 'waiting',
  compensate: 'waiting',
  compensating: 'waiting',
  skipped: 'waiting',
  running: 'active',
  resting: 'active',
  succeeded: 'good',
}

export function toneOf(status: string): Tone {
  return tones[status] ?? 'calm'
}

export function StatusLabel(props: {
  readonly status: string
  readonly isPaused?: boolean | undefined
  readonly messages?: typeof durablePageMessages
}): ReactNode {
  const { messages = durablePageMessages } = props
  const status = shownStatusOf(props)
  const { t } = useMessages(messages)
  return <Label tone={toneOf(status)}>{t.orElse(status, `status.${status}`)}</Label>
}

/** @param job the scheduler's name of the version, whose page has the button. */
export function PausedNotice({ job }: { readonly job: string }): ReactNode {
  const { t } = useMessages(durablePageMessages)
  return (
    <p className="toned-notice" data-tone="waiting">
      {t('isPaused')} <a href={linkTo('/jobs/:job', { job })}>{t('isPaused.resume')}</a>
    </p>
  )
}

export function groupLabel(t: Translator, group: string): string {
  if (group === 'waiting') return t('status.resting')
  return group === 'open' || group === 'stuck' || group === 'reported'
    ? t(group)
    : t.orElse(group, `status.${group}`)
}

export function stepLabel(t: Translator, step: string): string {
  return step.endsWith(undoSuffix) ? t('undoOf', { step: stepKeyOf(step) }) : step
}

export function Waits({ waits }: { readonly waits: readonly WaitView[] }): ReactNode {
  const { t, format } = useMessages(durablePageMessages)
  const now = useServerNow()
  return waits.map(({ step, kind, event, since, until }) => (
    <p key={step} className="durable-text">
      {t(`wait.${kind}`, { step: stepLabel(t, step), event })}{' '}
      <span className="quiet digits">
        {t('since', { time: format.time(since, now), duration: format.countdown(now - since) })}{' '}
        {until === null ? null : t('until', { time: format.time(until, now) })}
      </span>
    </p>
  ))
}
