/**
 * What a webhook has to hear is the difference between what it was told and what is. There is no
 * queue: whatever was missed, by a failure, a quiet time or a kill, is in the next difference.
 */
import { idOf, isFiring, seriesOf, type KeptAlert } from './alerts.ts'

/** @param repeatMs after which what still fires is told again; then all of it is, in one message. */
export function findNews(
  alerts: readonly KeptAlert[],
  webhook: string,
  repeatMs: number,
  now: number,
): readonly KeptAlert[] {
  const wasTold = ({ toldAt }: KeptAlert): boolean => toldAt[webhook] !== undefined
  const lasting = alerts.filter((alert) => isFiring(alert) && wasTold(alert))
  const isDue = lasting.some(({ toldAt }) => now - toldAt[webhook]! >= repeatMs)
  // An end that was not told in time would be a lie now.
  const firing = new Set(alerts.filter(isFiring).map(seriesOf))
  return [
    ...alerts.filter((alert) =>
      isFiring(alert) ? !wasTold(alert) : wasTold(alert) && !firing.has(seriesOf(alert)),
    ),
    ...(isDue ? lasting : []),
  ]
}

/** @param news as they were sent; the alerts may have gone on meanwhile. */
export function markTold(
  alerts: readonly KeptAlert[],
  webhook: string,
  news: readonly KeptAlert[],
  now: number,
): readonly KeptAlert[] {
  const sent = new Map(news.map((alert) => [idOf(alert), alert]))
  return alerts.map((alert) => {
    const told = sent.get(idOf(alert))
    if (told === undefined) return alert
    const { [webhook]: _before, ...others } = alert.toldAt
    return { ...alert, toldAt: isFiring(told) ? { ...others, [webhook]: now } : others }
  })
}
