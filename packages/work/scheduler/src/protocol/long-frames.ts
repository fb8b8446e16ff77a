/** The requests of long-history.ts as Bolt exchanges, which extend those of frames.ts. */
import { exchange } from '@settee/bolt/internal'
import { flag, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import { callFields } from './frames.ts'
import { historyPage, longCheckpoint, longSignals, longText } from './long-fields.ts'
import { permitExchanges } from './permit-frames.ts'
import { requestStatuses } from './requests.ts'
import { enqueueVerdicts, type Call } from './worker-api.ts'

const firing = { job: text, id: text }
const signal = { signalId: text, text: longText }
const receipt = optional(struct({ at: uint, signals: longSignals, signalCount: uint }))
const call = struct<Call>({ ...callFields, payload: longText })
const launch = struct({ call, signal: optional(struct(signal)) })
const outcome = optional(struct({ isTerminated: flag, result: longText }))
const verdict = oneOf(enqueueVerdicts)

export const longExchanges = {
  launch: exchange('launch', launch, verdict),
  /** `check` for a long history. */
  probe: exchange('probe', call, verdict),
  /** `signal` for a long history. */
  post: exchange('post', struct({ ...firing, ...signal }), flag),
  append: exchange('append', struct({ token: uint, checkpoint: longCheckpoint }), receipt),
  read: exchange(
    'read',
    struct({ token: uint, entryIndex: uint, signalIndex: uint }),
    optional(historyPage),
  ),
  listen: exchange('listen', struct({ token: uint, seen: uint }), receipt),
  outcome: exchange('outcome', struct(firing), outcome),
  stage: exchange('stage', struct({ ...firing, text: longText, isTemporary: flag }), struct({})),
  unstage: exchange('unstage', struct(firing), struct({})),
  ...permitExchanges,
  launchRun: exchange('launchRun', launch, struct({ verdict, run: uint })),
  prepareRun: exchange('prepareRun', struct({ ...firing, mayRestart: flag }), struct({})),
  runOutcome: exchange('runOutcome', struct({ ...firing, run: uint }), outcome),
  summary: exchange(
    'summary',
    struct({ token: uint }),
    optional(struct({ summary: longText, refusal: text })),
  ),
  request: exchange(
    'request',
    struct({ ...firing, key: text, text: longText, waits: flag, mayStart: flag }),
    struct({ status: oneOf(requestStatuses), text: longText }),
  ),
  setAttributes: exchange(
    'setAttributes',
    struct({ token: uint, previous: uint, headers: text }),
    flag,
  ),
}
