/** `settee/seata`: an entry of its own, so that only who has state machines loads their language. */
import '@settee/kit/node-version'

export {
  stateMachine,
  type Services,
  type StateMachineOptions,
  type StateMachineSource,
} from '@settee/saga/seata'
