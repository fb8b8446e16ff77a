/**
 * The notice below every page while the control plane is unreachable. It shows when the outage
 * began, what it affects, and when the next connection attempt is due.
 */
import { DisconnectOutlined } from '@ant-design/icons'
import { useQueryClient } from '@tanstack/react-query'
import { Button } from 'antd'
import { useEffect, useState, type ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import { system, useAnswer } from '../live/answers.ts'
import { findDataTime, useLive } from '../live/live.tsx'

/**
 * The delay before the notice appears. A restart of the control plane takes less time, and a notice
 * that appeared only briefly would alarm the user unnecessarily.
 */
const graceMs = 1_500

export function StaleNotice(): ReactNode {
  const { connection } = useLive()
  const isDisconnected = connection.phase === 'waiting'
  const now = useTicks(isDisconnected)
  if (!isDisconnected || now - connection.since < graceMs) return null
  return <Notice now={now} />
}

function Notice({ now }: { readonly now: number }): ReactNode {
  const { t, format } = useMessages()
  const { connection, refusal, tryNow } = useLive()
  const { data } = useAnswer(system, 'overview')
  const time = format.time(connection.since, now)
  const dataAt = findDataTime(useQueryClient()) ?? connection.since
  const age = { time: format.time(dataAt, now), duration: format.countdown(now - dataAt) }
  const remainingMs = connection.retryAt - now
  const duration = format.countdown(remainingMs)
  const disconnectedTitle = data ? t('live.staleTitle', { time }) : t('live.neverTitle')
  const title = refusal === null ? disconnectedTitle : t('live.refusedTitle')
  return (
    <div className="notice" role="alert">
      <DisconnectOutlined aria-hidden="true" />
      <div>
        <strong>{title}</strong>
        <p aria-live="off">
          {refusal?.message ?? (data ? t('live.staleHint', age) : t('live.neverHint'))}
        </p>
      </div>
      <div className="notice-action">
        <span aria-live="off">
          {remainingMs > 0 ? t('live.nextAttempt', { duration }) : t('live.connecting')}
        </span>
        <Button size="small" onClick={tryNow}>
          {t('live.tryNow')}
        </Button>
      </div>
    </div>
  )
}

/** Returns the browser's current time, updated four times a second while `isRunning` is true. */
function useTicks(isRunning: boolean): number {
  const [now, setNow] = useState(Date.now)
  useEffect(() => {
    if (!isRunning) return
    const timer = setInterval(() => setNow(Date.now()), 250)
    return () => clearInterval(timer)
  }, [isRunning])
  return now
}
