/** The messages that saga logs store or that the console translates, by stable code. */
import { stepMessages } from '@settee/durable/internal/text'
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const messageCatalog = defineMessageCatalog({
  ...stepMessages.definitions,
  'saga.actionRefused': {
    text: 'the action was refused: {error}',
    former: ['the order was refused: {error}'],
  },
  'saga.ended': { text: 'the saga has ended', former: ['it has ended'] },
  'saga.endedWithProblem': {
    text: 'the saga ended as {verdict}, but {error}',
    former: ['it has ended {verdict}, and {error}'],
  },
  'saga.noUnusedEvents': {
    text: 'the saga has no unused events',
    former: ['it has no unused event'],
  },
  'saga.notWaitingForEvent': {
    text: 'the saga is not waiting for event "{event}" at step "{key}", so the event was not delivered',
  },
  'saga.unusedEvents': {
    text: 'no step will handle the event {names}; handle it manually, then dismiss it',
    former: ['no step will handle the event {names}; deal with it by hand, then dismiss it'],
  },
  'saga.unrecorded': {
    text: 'the step may have taken effect, but the barrier has no record of it; if it took effect, run "settee saga compensate" to undo it, otherwise run "settee saga skip"',
    former: [
      'the step has happened or may have, but the barrier has no record of it; if it has happened, order compensate, which then runs the compensation, else skip',
    ],
  },
  'saga.compensationRequested': {
    text: 'an operator requested the compensation',
    former: ['a person has said so'],
  },
  'saga.cancelled': { text: 'an application cancelled the saga: {reason}' },
  // No former text is listed: earlier releases wrote `KEY: ERROR`, which is too general to
  // recognise.
  'saga.stepFailed': { text: 'step "{key}" failed: {error}' },
  'saga.stepRetrying': {
    text: 'step "{key}" has failed {attempts} times and is still being retried: {error}',
    former: ['{key} has failed {attempts} times, and is tried on: {error}'],
  },
  'saga.stepNotRetried': {
    text: 'step "{key}" has failed and will not be retried automatically: {error}',
    former: ['{key} has failed, and is not tried again: {error}'],
  },
  'saga.stepMistake': {
    text: 'the saga waits at step "{key}" for a fix of the code or the deployment: {error}',
  },
  'saga.noCompensation': {
    text: 'step "{key}" may have taken effect and has no compensation; undo it manually, then skip its compensation',
    former: [
      '{key} may have changed something and has no compensation; undo it by hand, then skip it',
    ],
  },
  'saga.cannotCompensate': {
    text: 'step "{key}" may have taken effect and cannot be compensated: {error}; undo it manually, then skip its compensation',
    former: ['{key} may have changed something and {error}; undo it by hand, then skip it'],
  },
  'saga.pastPivot': {
    text: 'step "{key}" has taken effect or is running, and cannot be undone',
    former: ['{key} has happened or is under way, and cannot be undone'],
  },
  'saga.alreadyCompensating': {
    text: 'the saga is being compensated; the compensation of step "{key}" is named "{undoKey}"',
    former: ["it compensates, and the compensation of {key} is named '{undoKey}'"],
  },
  'saga.notAtStep': {
    text: 'the saga is not waiting at step "{key}", or "{action}" is not possible there',
    former: ['it does not stand at {key}, or cannot {action} there'],
  },
  'saga.nothingToRetry': {
    text: 'the saga reached its end partly done, and has no step to retry: {error}',
    former: ['it has ended half done, and has no step to repeat: {error}'],
  },
  'saga.stepsChanged': {
    text: 'the steps of version {version} have changed since the saga started; orchestrate the original steps again, and give the changed ones a new version',
    former: [
      'the steps of version {version} have changed since it began; orchestrate them as they were, and give the new ones a new version',
    ],
  },
  // Earlier releases used one text for the timeouts of sagas and of steps.
  'saga.timedOut': {
    text: 'the time limit of {ms} ms was exceeded',
    former: ['it has not ended within {ms} ms'],
  },
  'saga.eventTimedOut': {
    text: 'event "{event}" did not arrive within {ms} ms',
    former: ['{event} has not come within {ms} ms'],
  },
})
