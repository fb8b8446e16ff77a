/** The messages about steps and events that histories store, by stable code. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const stepMessages = defineMessageCatalog({
  'saga.eventDismissed': {
    text: 'an operator dismissed the event',
    former: ['an operator has dismissed it'],
  },
  'saga.eventKept': { text: 'the event is kept in the history, but will not be used: {error}' },
  'saga.invalidEvent': { text: 'the data of event "{event}" is invalid: {problem}' },
  'saga.undecided': {
    text: 'the outcome of the global transaction "{name}" ({xid}) is unknown; if it did not commit, retry this step, otherwise do the rest of the step manually and skip it',
  },
  'saga.undecidedBeforeUndo': {
    text: 'the outcome of the global transaction "{name}" ({xid}) is unknown; if it committed, retry this compensation, otherwise skip it',
  },
  'saga.transactionsUnrecorded': {
    text: 'an earlier attempt ran more global transactions than could be recorded; if they may run again, retry this step, otherwise finish it manually and skip it',
  },
})
