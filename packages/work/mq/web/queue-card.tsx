/** The queue's card on the overview page, with the least healthy groups. */
import { defineMessages } from '@settee/console/internal/messages'
import {
  Card,
  Counts,
  Label,
  linkTo,
  Loaded,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import { addressOf, type Localizer } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GroupView } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { groupLink, mq } from './api.ts'
import { cardTexts } from './card-texts.ts'

export const cardMessages = defineMessages(cardTexts.en, cardTexts.zh)

const maxRowsOnCard = 4
/** A group is up to date while its oldest unfinished message is younger than this. */
const behindMs = 10_000
/** The overview shows a warning when a group's lag reaches this duration. */
const lateMs = 5 * 60_000

export const delays = {
  address: addressOf(mq, 'lag'),
  describe: (groups: readonly GroupView[], { t, format }: Localizer<'late'>): readonly string[] =>
    groups
      .filter(({ lagMs }) => lagMs >= lateMs)
      .slice(0, maxRowsOnCard)
      .map(({ topic, group, lagMs }) =>
        t('late', { topic: toWrittenTopic(topic), group, duration: format.duration(lagMs) }),
      ),
}

export function QueueCard(): ReactNode {
  const { t } = useMessages(cardMessages)
  const query = useAnswer(mq, 'lag')
  const sum = (name: 'lag' | 'deadCount') =>
    query.data!.reduce((total, one) => total + one[name], 0)
  return (
    <Card title={t('nav')} to={linkTo('/topics')}>
      <Loaded query={query}>
        {(groups) => (
          <>
            <Counts
              counts={[
                { name: t('groups'), value: groups.length },
                { name: t('lag'), value: sum('lag') },
                { name: t('deadCount'), value: sum('deadCount'), tone: 'bad' },
              ]}
            />
            <ul className="lines">
              {worstFirst(groups)
                .slice(0, maxRowsOnCard)
                .map((one) => (
                  <li key={groupLink(one)}>
                    <a style={{ overflowWrap: 'anywhere' }} href={groupLink(one)}>
                      {toWrittenTopic(one.topic)} → {one.group}
                    </a>
                    <GroupLabel group={one} />
                  </li>
                ))}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** Ordered from worst to best. */
const tones = {
  dead: 'bad',
  paused: 'waiting',
  unserved: 'waiting',
  behind: 'waiting',
  idle: 'waiting',
  fine: 'good',
} as const

function healthOf({ deadCount, consumerCount, lagMs, pausedBy }: GroupView): keyof typeof tones {
  if (pausedBy) return 'paused'
  if (deadCount > 0) return 'dead'
  if (lagMs >= behindMs) return consumerCount === 0 ? 'unserved' : 'behind'
  return consumerCount === 0 ? 'idle' : 'fine'
}

/** The sort is stable, so rows do not move when only their numbers change. */
export function worstFirst(groups: readonly GroupView[]): readonly GroupView[] {
  const rankOf = (one: GroupView): number => Object.keys(tones).indexOf(healthOf(one))
  return groups.toSorted((one, other) => rankOf(one) - rankOf(other))
}

export function GroupLabel({ group }: { readonly group: GroupView }): ReactNode {
  const { t } = useMessages(cardMessages)
  const health = healthOf(group)
  const key = health === 'idle' ? 'unserved' : health
  return <Label tone={tones[health]}>{t(`health.${key}`, { count: group.deadCount })}</Label>
}
