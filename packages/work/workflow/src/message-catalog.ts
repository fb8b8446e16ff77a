/** The problems and refusals that histories store or that the console translates, by stable code. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'
import { externalMessages } from './external/format.ts'

export const messageCatalog = defineMessageCatalog({
  ...externalMessages,
  'workflow.lostCompensation': {
    text: 'step "{key}" may have taken effect, but the code has no compensation for it any more; deploy it again, or undo the step manually and skip "{undoKey}"',
  },
  'workflow.held.final': {
    text: '"{key}" may have taken effect and cannot be undone, so the compensation of earlier steps waits; skip "{undoKey}" to compensate them anyway, retry the workflow to go forward, or terminate it. If the step may stay, deploy it with kind: \'query\' or keep: true',
  },
  'workflow.held.lost': {
    text: '"{key}" has succeeded, and has not left the history that its compensation needs; undo it manually and skip "{undoKey}", or deploy keep: true if it may stay',
  },
  'workflow.held.rounds': {
    text: '"{key}" was repeated after a sleep or wait, and the compensation would undo the earlier rounds too; deploy flow.settle() after each round to keep them, or retry "{undoKey}" or deploy keep: false to undo them',
  },
  'workflow.held.handled': {
    text: 'the function has reacted to the failure, and may have undone "{key}" itself; if so, skip "{undoKey}" or deploy keep: true, otherwise retry "{undoKey}" or deploy keep: false',
  },
  'workflow.undoRunFailed': { text: 'its undo run has not compensated the child: {error}' },
  'workflow.revoked': { text: 'this run undoes a child whose parent has failed or stopped it' },
  'workflow.undoneBeforeAnswer': {
    text: '"{key}" has been undone, and cannot run again, because a request has been answered since it began; start a new workflow',
  },
  'workflow.limitRefused': { text: 'step "{key}" cannot use limit "{limit}": {error}' },
  'workflow.unrecorded': {
    text: 'the step may have taken effect, but the barrier has no record of it; if it took effect, run "settee workflow retry" for step "{key}" to undo it, otherwise run "settee workflow skip"',
  },
  'workflow.unusedEvents': {
    text: 'no step will handle the event {names}; handle it manually, then dismiss it',
  },
  'workflow.earlierUndone': {
    text: '"{key}" began earlier and has been undone; retry from an earlier step',
  },
  'workflow.timedOut': { text: 'it has exceeded its time limit' },
  'workflow.scopeTimedOut': { text: '"{key}" exceeded its time limit of {ms} ms' },
  'workflow.interrupted': { text: 'the process ended while the step was running' },
  'workflow.overdue': {
    text: 'it has exceeded its time limit, but the pivot "{key}" cannot be undone; help it to end, or dismiss this to lift the limit',
  },
  'workflow.noHandler': {
    text: 'request "{name}" has no handler; deploy code that handles it, or dismiss it',
  },
  'workflow.idleHandler': {
    text: 'the handler of request "{name}" waits for something that may never come; it must await only `flow`, and no condition that needs an ended function or a request queued behind it',
  },
  'workflow.shutOut': {
    text: 'request "{name}" is not handled, because the function has ended and waits for a running handler; end it only when no handler waits',
  },
  'workflow.answeredSince': {
    text: 'a request has been answered or has had an effect since then, and a retry cannot take that back',
  },
  'workflow.cancelling': { text: 'the workflow is being cancelled' },
  'workflow.continues': { text: 'the workflow continues as new' },
  'workflow.compensationOpen': { text: 'the compensation of step "{key}" has not ended' },
  'workflow.cancellationOpen': { text: 'the cancellation of "{key}" has not ended' },
  'workflow.pivotMayHaveEffect': {
    text: 'step "{key}" may have taken effect, and cannot be undone',
  },
  'workflow.bug': {
    text: "the workflow's code has a bug: {error}; deploy a fix to resume the workflow, or cancel it. To fail a workflow on purpose, throw refuse(reason)",
    former: [
      "the workflow's code has a bug: {error}; deploy a fix to resume the workflow, or cancel it",
    ],
  },
  'workflow.bugAfterPivot': {
    text: "the workflow's code has a bug: {error}; deploy a fix to resume the workflow, which has passed a pivot",
  },
  'workflow.failedAfterPivot': {
    text: 'the workflow has failed, but step "{key}" may have taken effect and cannot be undone; retry from a step, or deploy code that handles the error: {error}',
  },
  'workflow.childPivot': {
    text: 'nothing was compensated, because "{key}" has passed a pivot; retry the workflow to go forward, or cancel it with --step and that key to compensate anyway',
  },
  'workflow.childPivotReached': {
    text: 'in its descendant "{name}" with id "{id}", the pivot "{key}" has taken effect or is running, and cannot be undone',
  },
  'workflow.riskOfReaction': {
    text: '"{key}" began after the failure and may have taken effect; a retry does not undo it, and may use its key for other work',
  },
  'workflow.riskOfChild': {
    text: '"{key}" may have left effects that were not compensated; a retry runs all its steps again, with new idempotency keys',
  },
  'workflow.riskOfRepeat': {
    text: 'a retry runs these operations again, although they have succeeded: {names}',
  },
  'workflow.riskOfRelative': {
    text: 'workflow "{name}" with id "{id}" has been retried too, so the work of the child would be done twice; these operations have succeeded in it: {names}',
  },
  'workflow.riskOfScope': {
    text: '"{key}" has stopped steps; a retry runs them again, and the workflow may then take another way',
  },
  'workflow.riskOfInterruption': {
    text: '"{key}" was interrupted and may have taken effect; a retry runs it again',
  },
  'workflow.needsConsent': { text: '{error}; if that does no harm, add --accept-risk' },
  'workflow.notAwaited': { text: 'the function went on without waiting for "{key}"; add an await' },
  'workflow.cleanUp': { text: 'its clean-up has failed: {error}' },
  'workflow.unreadError': {
    text: 'the function lacks an await, and has missed a failure: {error}',
  },
  'workflow.leftEffect': {
    text: '"{key}" has taken effect, although the function has stopped waiting for it',
  },
  'workflow.leftInDoubt': {
    text: '"{key}" was left with an unknown outcome, and has not been compensated',
  },
  'workflow.leftEvent': {
    text: '"{key}" has consumed an event, although the function has stopped waiting for it',
  },
  'workflow.alsoCheck': { text: '{error}; check these operations too: {names}' },
  'workflow.mismatch': {
    text: 'the code does not fit: {error}; deploy the earlier code again, and use flow.patched() or a new version for the change',
  },
  'workflow.stepRetrying': { text: 'step "{key}" has failed and is still being retried: {error}' },
  'workflow.stepMistake': {
    text: 'step "{key}" waits for a fix of the code or the deployment: {error}',
  },
  'workflow.stepNotRetried': {
    text: 'step "{key}" has failed and will not be retried automatically: {error}',
  },
  'workflow.actionRefused': { text: 'the action was refused: {error}' },
  'workflow.ended': { text: 'the workflow has ended as {status}' },
  'workflow.hasReturned': { text: 'its function has returned' },
  'workflow.wasTerminated': { text: 'an operator has terminated it' },
  'workflow.pivotReached': {
    text: 'the pivot "{key}" has taken effect or is running, and cannot be undone',
  },
  'workflow.endedWithProblem': { text: 'the workflow ended as {status}, but {error}' },
  'workflow.noUnusedEvents': { text: 'the workflow has no unused events' },
  'workflow.dismissed': {
    text: 'its report was dismissed, so its work may have been done manually; to run it anyway, add --include-dismissed',
  },
  'workflow.similarEvent': {
    text: 'it waits for event "{awaited}", not "{event}"; to store this one for a later wait, add --early',
  },
  'workflow.notWaitingForEvent': { text: 'it is not waiting for event "{event}" at "{key}"' },
  'workflow.notWithdrawable': {
    text: 'no event "{event}" of an operator is unread, or has stopped the code before a further step began',
  },
  'workflow.eventWithdrawn': { text: 'an operator has taken the event back' },
  'workflow.superseded': { text: 'this id has a later run' },
  'workflow.incomplete': { text: 'its history is no longer stored completely' },
  'workflow.erased': { text: 'an operator has erased its history' },
  'workflow.lostRow': {
    text: 'the row of firing {firing} in the table of waiting work is missing or damaged; see the incidents',
  },
  'workflow.needsStep': {
    text: 'no step has stopped it; choose the step to retry from',
    former: ['it is not stuck at a step; choose the step to retry from'],
  },
  'workflow.needsJudgement': {
    text: 'find out first whether the step has taken effect; then skip "{key}", or retry it by its name (--step)',
  },
  'workflow.noSuchStep': { text: 'it has no step "{key}"' },
  'workflow.ambiguousStep': {
    text: 'step "{key}" ran several times; add # and its number',
  },
  'workflow.notRetryable': { text: '"{key}" is not a step that has been attempted' },
  'workflow.unknownReply': {
    text: 'the workflow was terminated while "{key}" was open, and how that has ended is not known',
  },
  'workflow.lostReply': {
    text: 'the workflow was terminated while "{key}" was open; retry from an earlier step',
  },
})
