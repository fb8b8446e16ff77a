/** Committed and rolled back transactions per second over the last two minutes. */
import { useServerNow, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { SeriesPoint } from '../src/api.ts'
import { shapeThroughput } from './throughput.ts'
import { cardMessages } from './card-messages.ts'

const box = { width: 600, height: 100, spanMs: 120_000 }

export function ThroughputChart({
  series,
}: {
  readonly series: readonly SeriesPoint[]
}): ReactNode {
  const { t, format } = useMessages(cardMessages)
  const { total, rolledBack, peak, ceiling } = shapeThroughput(series, useServerNow(), box)
  const latest = series.at(-1)
  const committedNow = format.rate(latest?.committedPerSecond ?? 0)
  const rolledBackNow = format.rate(latest?.rolledBackPerSecond ?? 0)
  const description = t('card.throughput', {
    committed: committedNow,
    rolledBack: rolledBackNow,
    peak: format.rate(peak),
  })
  return (
    <figure className="chart">
      <ul className="legend" aria-hidden="true">
        <li data-series="committed">
          {t('card.committed')} <strong>{t('card.perSecond', { rate: committedNow })}</strong>
        </li>
        <li data-series="rolled-back">
          {t('card.rolledBack')} <strong>{t('card.perSecond', { rate: rolledBackNow })}</strong>
        </li>
      </ul>
      <div className="chart-plot">
        <span className="chart-scale" aria-hidden="true">
          {format.count(ceiling)}
        </span>
        <svg
          viewBox={`0 0 ${box.width} ${box.height}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={description}
        >
          <line x1="0" x2={box.width} y1="0.5" y2="0.5" />
          <line x1="0" x2={box.width} y1={box.height / 2} y2={box.height / 2} />
          <path className="area" data-series="committed" d={total.area} />
          <path data-series="committed" d={total.line} />
          <path className="area" data-series="rolled-back" d={rolledBack.area} />
          <path data-series="rolled-back" d={rolledBack.line} />
          <line x1="0" x2={box.width} y1={box.height - 0.5} y2={box.height - 0.5} />
        </svg>
      </div>
      <figcaption aria-hidden="true">
        <span>{t('card.lastMinutes')}</span>
        <span>{t('card.now')}</span>
      </figcaption>
    </figure>
  )
}
