/**
 * Builds the explanatory messages of the pages: how a transaction ended, by whom and why, and what
 * it is waiting for. Pure, so that every message has a test.
 */
import type { Localizer } from '@settee/console/internal/web'
import type { Format } from '@settee/console/internal/messages'
import type { Branch, TimelineEntry, TransactionDetail, TransactionOverview } from '../src/api.ts'
import type { TxTranslate } from './page-messages.ts'

/** If phase two takes at least this long, its end is shown separately from the decision. */
const slowPhaseTwoMs = 1_000

/** One message for each application that phase two is waiting for, followed by a hint. */
export function explainDelays(
  { waits }: TransactionOverview,
  { t, format, now }: Localizer<'delay.waits' | 'delay.hint'>,
): readonly string[] {
  if (waits.length === 0) return []
  const messages = waits.map(({ transactionCount, target, since }) =>
    t('delay.waits', { count: transactionCount, target, time: format.time(since, now) }),
  )
  return [...messages, t('delay.hint')]
}

/** Describes the transaction's status or outcome, with the actor and the reason. */
export function explainOutcome(
  transaction: TransactionDetail,
  now: number,
  t: TxTranslate,
  format: Format,
): string {
  const decision = findDecision(transaction.timeline)
  const { beganAt, endedAt, timeoutMs, state } = transaction
  const elapsed = format.duration((endedAt ?? now) - beganAt)
  if (state === 'failed') {
    return withReason(t('end.failed', { duration: elapsed }), findFailure(transaction, t), t)
  }
  if (decision === undefined) {
    if (endedAt !== null) {
      const key = state === 'committed' ? 'end.committed' : 'end.rolledBack'
      return t(key, { actor: t('actor.unknown'), duration: elapsed })
    }
    const remainingMs = beganAt + timeoutMs - now
    if (remainingMs <= 0) return t('end.overdue', { duration: format.countdown(now - beganAt) })
    const left = format.countdown(remainingMs)
    return t('end.running', { duration: format.countdown(now - beganAt), left })
  }
  const { done: finishedKey, doing: ongoingKey } = decisionKeys(decision, transaction.status)
  const isTimeout = decision.kind === 'timedOut'
  const duration = format.duration(isTimeout ? timeoutMs : decision.at - beganAt)
  const actor = nameActor(decision.actor, t)
  const text = t(endedAt === null ? ongoingKey : finishedKey, { actor, duration })
  // The message for a timeout already gives the reason.
  return isTimeout ? text : withReason(text, translateReason(decision.reason, t), t)
}

/**
 * Describes the end of phase two if it was slow or an operator resolved a branch; otherwise null.
 */
export function explainPhaseTwoEnd(
  transaction: TransactionDetail,
  t: TxTranslate,
  format: Format,
): string | null {
  const decision = findDecision(transaction.timeline)
  if (decision === undefined || transaction.endedAt === null) return null
  if (transaction.state === 'failed') return null
  if (transaction.branches.some(({ status }) => status === 'STOP_RETRY')) return t('end.resolved')
  if (transaction.endedAt - decision.at < slowPhaseTwoMs) return null
  return t('end.settled', { duration: format.duration(transaction.endedAt - transaction.beganAt) })
}

/** The first decision is final; later requests do not change it. */
function findDecision(timeline: readonly TimelineEntry[]): TimelineEntry | undefined {
  return timeline.find(
    ({ kind }) => kind === 'commitRequested' || kind === 'rollbackRequested' || kind === 'timedOut',
  )
}

/** `application:ip:port` to `application`; `coordinator` in the language of the reader. */
export function nameActor(actor: string, t: TxTranslate): string {
  if (actor === 'coordinator') return t('actor.coordinator')
  return actor.split(':', 1)[0] || t('actor.unknown')
}

/** The id without the coordinator's address, which all its transactions share. */
export function shortXid(xid: string): string {
  return xid.slice(xid.lastIndexOf(':') + 1)
}

function decisionKeys(decision: TimelineEntry, status: string) {
  if (decision.kind === 'timedOut') {
    return { done: 'end.timedOut', doing: 'end.timingOut' } as const
  }
  const isCommit = decision.kind === 'commitRequested' && !status.includes('Rollback')
  return isCommit
    ? ({ done: 'end.committed', doing: 'end.committing' } as const)
    : ({ done: 'end.rolledBack', doing: 'end.rollingBack' } as const)
}

function findFailure({ branches, timeline }: TransactionDetail, t: TxTranslate): string {
  // The repair form already shows the dirty rows.
  if (branches.some(({ isRepairable }) => isRepairable)) return ''
  const entry = timeline.findLast(({ kind }) => kind === 'branchFailed')
  const lastError = branches.find((branch) => branch.lastError !== null)?.lastError
  return translateReason(entry?.reason || (lastError ?? ''), t)
}

/**
 * Translates a reason, including Seata's status names in it.
 *
 * @param by the author to name if the text is unknown and must be quoted.
 */
export function translateReason(reason: string, t: TxTranslate, by?: string): string {
  return withoutJdbc(t.text(reason, by)).replaceAll(/\bPhase(One|Two)_\w+/g, (name) =>
    t.orElse(name, `branchStatus.${name}`),
  )
}

function withReason(text: string, reason: string, t: TxTranslate): string {
  return reason === '' ? text : t('end.reason', { message: text, reason })
}

/** The id of a database starts with `jdbc:` only so that Java clients use the same id. */
export function withoutJdbc(text: string): string {
  return text.replaceAll(/\bjdbc:(?=\w+:)/g, '')
}

/** Messages, jobs, sagas and workflows join a transaction as TCC branches, which users never write. */
export function nameBranchKind(
  { type, resourceId }: Pick<Branch, 'type' | 'resourceId'>,
  t: TxTranslate,
): string {
  const prefix = type === 'TCC' ? /^\w+(?=:)/.exec(resourceId)?.[0] : undefined
  return t.orElse(type, `branchKind.${prefix}`)
}
