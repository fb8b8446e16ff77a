/** The overview page: the overall health, then one card for each service. */
import { CheckCircleFilled, ClockCircleFilled, ExclamationCircleFilled } from '@ant-design/icons'
import type { Overview } from '@settee/boot/internal/api'
import { useQueries } from '@tanstack/react-query'
import { useMemo, type ReactNode } from 'react'
import { Card } from '../components/card.tsx'
import { Loaded } from '../components/load-state.tsx'
import { IncidentList } from '../components/incident-list.tsx'
import { Facts } from '../components/panel.tsx'
import { queryOptionsFor, system, useAnswer, useServerNow } from '../live/answers.ts'
import { useLive } from '../live/live.tsx'
import { useTitle } from '../use-address.ts'
import { useSections, useModuleMessage } from '../use-sections.ts'
import { useLanguage, useMessages } from '../messages/language.tsx'
import { createTranslate } from '../messages/translate.ts'
import { useCardStatuses } from './card-statuses.ts'
import { explainHealth, explainOutage, type CardStatus, type Health } from './health.ts'

/** The number of incidents that the overview page lists. */
const maxShownIncidents = 3

export function OverviewPage(): ReactNode {
  const { t } = useMessages()
  useTitle(t('overview.nav'))
  return (
    <>
      <h1 className="visually-hidden">{t('overview.nav')}</h1>
      <Loaded query={useAnswer(system, 'overview')}>
        {(overview) => <HealthAndCards overview={overview} />}
      </Loaded>
    </>
  )
}

function HealthAndCards({ overview }: { readonly overview: Overview }): ReactNode {
  const [cardsRef, cards] = useCardStatuses()
  const sections = useSections()
  // A new status must not render the cards again, because that could change their status.
  const cardElements = useMemo(
    () =>
      sections.map(({ api, Card: SectionCard }) => SectionCard && <SectionCard key={api.module} />),
    [sections],
  )
  return (
    <>
      <HealthBanner overview={overview} cards={cards} />
      <div ref={cardsRef} className="cards">
        {cardElements}
        <ProcessCard overview={overview} />
      </div>
    </>
  )
}

const icons: Readonly<Record<Health['level'], ReactNode>> = {
  fine: <CheckCircleFilled />,
  loading: <ClockCircleFilled />,
  waiting: <ClockCircleFilled />,
  failed: <ExclamationCircleFilled />,
}

function HealthBanner(props: {
  readonly overview: Overview
  readonly cards: readonly CardStatus[] | undefined
}): ReactNode {
  const { overview, cards } = props
  const { t } = useMessages()
  const translateMessage = useModuleMessage()
  const notReadyReasons = overview.notReadyReasons.map((one) => ({
    ...one,
    message: translateMessage(one),
  }))
  const health = explainHealth({ ...overview, notReadyReasons }, useDelays(), cards, t)
  const isStale = useLive().connection.phase === 'waiting'
  const { level, message, notes } = isStale ? explainOutage(health, t) : health
  const { data: incidents = [] } = useAnswer(system, 'incidents')
  return (
    <section className="health" data-level={level}>
      <div className="health-head" role="status">
        <span className="health-icon" aria-hidden="true">
          {icons[level]}
        </span>
        <div>
          <p className="health-message">{message}</p>
          {notes.map((note) => (
            <p key={note} className="breakable">
              {note}
            </p>
          ))}
        </div>
      </div>
      <IncidentList incidents={incidents.slice(0, maxShownIncidents)} />
      {incidents.length <= maxShownIncidents ? null : (
        <a href="#/incidents">{t('overview.all', { count: incidents.length })}</a>
      )}
    </section>
  )
}

/** Returns the messages of all sections about work that is late. */
function useDelays(): readonly string[] {
  const { language, format } = useLanguage()
  const now = useServerNow()
  const sectionsWithDelays = useSections().flatMap(({ messages, delays }) =>
    delays === undefined ? [] : [{ messages, delays }],
  )
  const queryResults = useQueries({
    queries: sectionsWithDelays.map(({ delays }) => queryOptionsFor<never>(delays.address)),
  })
  return sectionsWithDelays.flatMap(({ messages, delays }, index) => {
    const response = queryResults[index]?.data
    const localizer = { t: createTranslate(messages, language), format, now }
    return response === undefined ? [] : delays.describe(response, localizer)
  })
}

function showPlace(place?: string | null): ReactNode {
  return place ? <code className="breakable">{place}</code> : null
}

function ProcessCard({ overview }: { readonly overview: Overview }): ReactNode {
  const { t, format } = useMessages()
  const { name, namespace, version, startedAt, now, memoryBytes, dataDir, listeners } = overview
  return (
    <Card title={t('overview.process')}>
      <Facts
        facts={[
          [t('overview.version'), `${name} ${version}`],
          [t('overview.namespace'), namespace],
          [t('overview.uptime'), format.countdown(now - startedAt)],
          [t('overview.memory'), format.bytes(memoryBytes)],
          [t('overview.state'), showPlace(overview.journal ?? dataDir) ?? t('overview.inMemory')],
          [t('overview.messages'), showPlace(overview.messageStore)],
        ]}
      />
      <ul className="lines" aria-label={t('overview.ports')}>
        {listeners.map((listener) => (
          <li key={`${listener.name} ${listener.address}`}>
            <strong>{listener.name}</strong>
            <code className="breakable">{listener.address.replace(/^http:\/\//, '')}</code>
            <span className="quiet">
              {listener.protocol} · {t('overview.connections', { count: listener.connectionCount })}
            </span>
          </li>
        ))}
      </ul>
    </Card>
  )
}
