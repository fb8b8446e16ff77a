/** Computes the headline of the overview page. It is pure, so that every case has a test. */
import type { Overview } from '@settee/boot/internal/api'
import { capitalize, type Translate } from '../messages/translate.ts'

export interface Health {
  /** `fine` only without incidents and delays, if all modules are ready and all cards are fine. */
  readonly level: 'fine' | 'loading' | 'waiting' | 'failed'
  readonly message: string
  /** Further lines below the headline. */
  readonly notes: readonly string[]
}

/** What an overview card shows. */
export interface CardStatus {
  readonly title: string
  readonly isLoading: boolean
  readonly isUnreadable: boolean
  /** The items that the card shows in the colour of a warning or an error. */
  readonly problems: readonly string[]
  /** Whether one of the problems has the colour of an error. */
  readonly isBad: boolean
}

const maxProblemsPerCard = 3

/**
 * @param delays one message for each kind of work that is late but needs no operator.
 * @param cards undefined while the cards have not been rendered.
 */
export function explainHealth(
  { notReadyReasons, incidentCount }: Pick<Overview, 'notReadyReasons' | 'incidentCount'>,
  delays: readonly string[],
  cards: readonly CardStatus[] | undefined,
  t: Translate,
): Health {
  const reasons = notReadyReasons.map(({ message }) => capitalize(message))
  const cardNotes = cards?.flatMap((card) => describeCard(card, t)) ?? []
  const notes = [...delays, ...cardNotes]
  if (notReadyReasons.length > 0) {
    return { level: 'failed', message: t('overview.notReady'), notes: [...reasons, ...notes] }
  }
  if (incidentCount > 0) {
    return { level: 'failed', message: t('overview.incidents', { count: incidentCount }), notes }
  }
  const cardsMessage = t('overview.cards', { count: cardNotes.length })
  if (cards?.some(({ isBad }) => isBad)) return { level: 'failed', message: cardsMessage, notes }
  if (delays.length > 0) return { level: 'waiting', message: delays[0]!, notes: notes.slice(1) }
  if (cardNotes.length > 0) return { level: 'waiting', message: cardsMessage, notes }
  if (cards === undefined || cards.some(({ isLoading }) => isLoading))
    return { level: 'loading', message: t('overview.loading'), notes: [t('overview.loadingHint')] }
  return { level: 'fine', message: t('overview.fine'), notes: [t('overview.fineHint')] }
}

/** The headline while the control plane does not answer. */
export function explainOutage({ message }: Health, t: Translate): Health {
  const notes = [t('overview.unknownHint', { status: message })]
  return { level: 'waiting', message: t('overview.unknown'), notes }
}

function describeCard({ title, isUnreadable, problems }: CardStatus, t: Translate): string[] {
  const all = isUnreadable ? [t('overview.unreadable'), ...problems] : problems
  const shown = all.length > maxProblemsPerCard ? [...all.slice(0, maxProblemsPerCard), '…'] : all
  return all.length === 0 ? [] : [t('overview.card', { title, problems: shown.join(' · ') })]
}
