/** The refusals of operator actions, which the console translates by their code. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const actionCatalog = defineMessageCatalog({
  'workflow.actionRefused': { text: 'the action was refused: {error}' },
  'workflow.ended': { text: 'the workflow has ended as {status}' },
  'workflow.hasReturned': { text: 'its function has returned' },
  'workflow.wasTerminated': { text: 'an operator has terminated it' },
  'workflow.pivotReached': {
    text: 'the pivot "{key}" has taken effect or is running, and cannot be undone',
  },
  'workflow.endedWithProblem': { text: 'the workflow ended as {status}, but {error}' },
  'workflow.noUnusedEvents': { text: 'the workflow has no unused events' },
  'workflow.superseded': { text: 'this id has a later run' },
  'workflow.incomplete': { text: 'its history is no longer stored completely' },
  'workflow.needsStep': { text: 'it is not stuck at a step; choose the step to retry from' },
  'workflow.noSuchStep': { text: 'it has no step "{key}"' },
  'workflow.ambiguousStep': {
    text: 'step "{key}" ran several times; add a number, as in "{key}#1"',
  },
  'workflow.notRetryable': { text: '"{key}" is not a step that has been attempted' },
  'workflow.lostReply': {
    text: 'the workflow was terminated while "{key}" was open; retry from an earlier step',
  },
})
