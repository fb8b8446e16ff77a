/** The calls card of the overview: services sorted by error rate, then by p99 latency. */
import {
  Card,
  linkTo,
  Loaded,
  shortText,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { observe } from './api.ts'
import { useCallStatsFormatter } from './call-stats.tsx'
import { errorToneOf } from './error-tone.ts'
import type { ServiceMap } from '../src/api.ts'
import { observeMessages } from './messages.ts'

/** The maximum number of services on the card. */
const maxServices = 5

export function CallCard(): ReactNode {
  const { t } = useMessages(observeMessages)
  return (
    <Card title={t('card.title')} to={linkTo('/map')}>
      <Loaded query={useAnswer(observe, 'map')}>{(map) => <Services map={map} />}</Loaded>
    </Card>
  )
}

function Services({ map }: { readonly map: ServiceMap }): ReactNode {
  const { t } = useMessages(observeMessages)
  const formatter = useCallStatsFormatter(map.windowMs)
  if (map.services.length === 0) return <p className="quiet">{t('card.none')}</p>
  const errorRateOf = ({ callCount, errorCount }: ServiceMap['services'][number]): number =>
    errorCount / Math.max(callCount, 1)
  return (
    <ul className="lines">
      {map.services
        .toSorted((one, other) => errorRateOf(other) - errorRateOf(one) || other.p99Ms - one.p99Ms)
        .slice(0, maxServices)
        .map((service) => (
          <li key={service.name}>
            <a href={linkTo('/map/:service', { service: service.name })}>
              {shortText(service.name)}
            </a>
            <span className="quiet digits">
              {formatter.rate(service.callCount)} · {formatter.elapsed(service.p99Ms)}{' '}
              <span className="toned-text" data-tone={errorToneOf(service)}>
                {formatter.errors(service)}
              </span>
            </span>
          </li>
        ))}
    </ul>
  )
}
