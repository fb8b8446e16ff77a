/**
 * Sends a phase-two call to a process that can end the branch.
 *
 * Processes with one resource id may reach different databases. Settee's client declines an AT or XA
 * branch that is not in its database (client/resource-group.ts), so one attempt asks in this order:
 *
 * 1. The connection that has registered the branch.
 * 2. The other such clients, strictly, so that the original of a database comes before a copy.
 * 3. The same clients again, which now accept weaker evidence.
 * 4. A Java client. It confirms without a check, so it must be plausible.
 */
import type { BranchOutcome } from '../core/commands.ts'
import { failedOutcome, type BranchCall } from '../core/phase-two.ts'
import type { CoordinatorState } from '../core/state.ts'
import { applicationOf, findBranch } from '../core/transaction.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import { addLocation, isPlaceholder, readLocation } from '../protocol/branch-location.ts'
import { BranchType } from '../protocol/status.ts'
import type { ChannelTable } from './channel-table.ts'
import { findSession } from './find-session.ts'
import type { Session } from './session.ts'

type Find = (isWanted: (session: Session) => boolean) => Session | undefined
type Target = readonly [session: Session, applicationData: string]

/** Matches the ids that mean another database on each machine: loopback, a socket or a file. */
const localIdPattern = /^jdbc:(?:sqlite:|\w+:\/\/(?:localhost:|127\.|\[?::1\]?:|\/|%2f))/i

export function routeBranchCall(
  channels: ChannelTable<Session>,
  state: CoordinatorState,
  call: BranchCall,
  done: (outcome: BranchOutcome) => void,
): void {
  const { xid, branchId, branchType, resourceId } = call
  const best = findSession(channels, state, call)
  const fail = (code: 'tx.notConnected' | 'tx.onlyOlderClients'): void => {
    const [application = ''] = call.clientId.split(':', 1)
    done(failedOutcome(call, txMessageCatalog.format(code, { application, resourceId })))
  }
  if (best === undefined) return fail('tx.notConnected')
  if (branchType !== BranchType.AT && branchType !== BranchType.XA)
    return best.callBranch(call, done)
  const transaction = state.transactions.get(xid)
  const branch = transaction && findBranch(transaction, branchId)
  const find: Find = (isWanted) => findSession(channels, state, call, isWanted)
  const targets = listTargets(call, branch?.applicationData ?? '', best, find)
  const callNext = (firstFailure?: BranchOutcome): void => {
    // An operator may have resolved the branch meanwhile.
    const target = firstFailure && branch?.isEnded ? undefined : targets.next().value
    if (target === undefined) return firstFailure ? done(firstFailure) : fail('tx.onlyOlderClients')
    const [session, applicationData] = target
    session.callBranch({ ...call, applicationData }, (outcome) =>
      isDeclined(outcome) ? callNext(firstFailure ?? outcome) : done(outcome),
    )
  }
  callNext()
}

/** Whether the process has another database, or cannot use its own. */
function isDeclined({ error }: BranchOutcome): boolean {
  return error !== '' && txMessageCatalog.identify(error)?.code.startsWith('database.') === true
}

/** @param registered the branch's own applicationData, which a call with a repair lacks. */
function* listTargets(
  call: BranchCall,
  registered: string,
  best: Session,
  find: Find,
): Generator<Target, undefined> {
  const { applicationData, clientId, direction, resourceId } = call
  const data =
    applicationData === registered
      ? registered
      : addLocation(applicationData, readLocation(registered))
  const isRegistrant = (session: Session): boolean => session.clientId === clientId
  if (isRegistrant(best)) yield [best, data]

  const { stamp, isExtended } = readLocation(registered)
  const application = applicationOf(call)
  const isOwner = (session: Session): boolean => session.applicationId === application
  // An application can best read its own undo logs.
  if (stamp === undefined && !isExtended && !best.checksDatabase && isOwner(best)) {
    if (!isRegistrant(best)) yield [best, data]
    return
  }

  const others = listSessions(find, (one) => one.checksDatabase && !isRegistrant(one))
  // Without a stamp and an undo log, only the branch's application is known to have its database.
  const needsOwner = stamp === undefined && direction === 'rollback' && !isPlaceholder(registered)
  const trusted = needsOwner ? others.filter(isOwner) : others
  if (others.length > 1 || trusted.length === 0)
    yield* listOpen(others, addLocation(data, { isStrict: true }))
  yield* listOpen(trusted, data)

  if (isRegistrant(best) || others.some(isOwner)) return
  if (isExtended && direction === 'rollback') return
  const isPlausible = ({ ip }: Session): boolean =>
    stamp === undefined ||
    !localIdPattern.test(resourceId) ||
    clientId.startsWith(`${application}:${ip}:`)
  const older = find((one) => !one.checksDatabase && isPlausible(one))
  if (older !== undefined) yield [older, data]
}

function* listOpen(sessions: readonly Session[], applicationData: string): Generator<Target> {
  for (const session of sessions) if (session.isOpen) yield [session, applicationData]
}

/** The best first. */
function listSessions(find: Find, isWanted: (session: Session) => boolean): readonly Session[] {
  const sessions = new Set<Session>()
  for (;;) {
    const next = find((one) => !sessions.has(one) && isWanted(one))
    if (next === undefined) return [...sessions]
    sessions.add(next)
  }
}
