/** The intended differences between Settee and Seata. The manual gives the reasons. */
import { undoSuffix } from '../../../packages/work/durable/src/core/step-key.ts'
import { isSucceededOrSkipped } from '../../../packages/work/saga/src/core/saga-log.ts'
import {
  canonical,
  type Round,
  type Scenario,
} from '../../../packages/work/saga/test/support/seata/scenarios.ts'

/** The first round that differs. */
interface Divergence extends Scenario {
  readonly ours: Round
  readonly theirs: Round
  readonly before: Round | undefined
  /** Whether an attempt with a matching key was unsuccessful. */
  readonly hasFailed: (key: RegExp) => boolean
}

const isSame = (a: unknown, b: unknown) => canonical(a) === canonical(b)
const begins = (all: Round, part: Round) =>
  isSame(all.calls.slice(0, part.calls.length), part.calls)

function differInStatus({ ours, theirs }: Divergence, statuses: string): boolean {
  return isSame(ours.calls, theirs.calls) && `${ours.status} ${theirs.status}` === statuses
}

function differInVariables({ ours, theirs }: Divergence, names: RegExp): boolean {
  const rest = ({ variables = {}, ...round }: Round) => [
    round,
    Object.fromEntries(Object.entries(variables).filter(([name]) => !names.test(name))),
  ]
  return isSame(rest(ours), rest(theirs))
}

const reasons: Record<string, (divergence: Divergence) => boolean> = {
  'a refused connection does not resolve an earlier unknown outcome': (at) =>
    differInStatus(at, 'forward failed') && /[xt]c/.test(at.script),
  'a later FA does not resolve an earlier unknown outcome': ({ script, before }) =>
    before?.status === 'forward' && /[x0][yf]/.test(script),
  'a rule for results does not make an exception FA': (at) =>
    at.before === undefined && differInStatus(at, 'forward failed') && at.script.startsWith('x'),
  'the changes of a called machine count': (at) =>
    differInStatus(at, 'forward failed') &&
    [...at.play.sagaLog.slots.values()].some(
      ({ entered, ending }) => entered && isSucceededOrSkipped(ending!),
    ),
  'a trigger with nothing to compensate has failed': (at) =>
    differInStatus(at, 'failed succeeded') ||
    (at.isGivenUp && differInStatus(at, 'failed forward')),
  'a failure after a trigger does not restart the compensation': (at) =>
    differInStatus(at, 'compensated compensate') && !at.hasFailed(/!undo$/),
  'a failed compensation in a called machine is retried in that machine': (at) =>
    differInStatus(at, 'compensate forward') && at.hasFailed(/\/.*!undo$/),
  'the Next of a trigger follows a repeated compensation too': (at) =>
    at.before?.status === 'compensate' &&
    begins(at.ours, at.theirs) &&
    differInVariables(
      { ...at, ours: { ...at.ours, calls: at.theirs.calls } },
      /^_statemachine_error/,
    ),
  'it compensates up to a step without compensation': ({ play, theirs }) =>
    theirs.calls.length === 0 && /has no compensation/.test(play.decision.problem?.message ?? ''),
  'a caught exception does not affect the next step': ({ play, ours, theirs, before }) =>
    ours.calls.length === 0 &&
    isSame(theirs.calls, before?.calls.slice(-1)) &&
    play.sagaLog.entries.some((one) => 'error' in one && 'next' in one),
  'going forward forgets the error code of a Fail': (at) =>
    at.ours.status === 'succeeded' && differInVariables(at, /^_statemachine_error/),
  'loopResult has the items from before a recovery too': (at) =>
    at.before !== undefined && differInVariables(at, /^loopResult$/),
  'a compensation in a loop sees its item': ({ play, ours, theirs }) => {
    const bare = (round: Round) => ({ ...round, calls: round.calls.map(([name]) => name) })
    const isInLoop = (key: string) => /^(.+)\[\d+\]\/\1!/.test(key) && key.endsWith(undoSuffix)
    return isSame(bare(ours), bare(theirs)) && play.sagaLog.slots.keys().some(isInLoop)
  },
  'a loop over an empty list makes no call': ({ ours }) =>
    isSame(ours.variables?.['loopResult'], []),
  'a called machine in a loop continues at the step that failed': ({
    ours,
    theirs,
    before,
    hasFailed,
  }) =>
    before?.status === 'forward' && hasFailed(/\/.*\//) && theirs.calls.length > ours.calls.length,
}

export function explain(scenario: Scenario, inSeata: readonly Round[]): string | undefined {
  const { rounds, play } = scenario
  const i = rounds.findIndex((round, j) => !isSame(round, inSeata[j]))
  const hasFailed = (key: RegExp) =>
    play.sagaLog.entries.some(
      (one) => one.is === 'end' && !isSucceededOrSkipped(one) && key.test(one.key),
    )
  const divergence = {
    ...scenario,
    ours: rounds[i]!,
    theirs: inSeata[i]!,
    before: rounds[i - 1],
    hasFailed,
  }
  return Object.keys(reasons).find((reason) => reasons[reason]!(divergence))
}
