/** The messages of a process that the console translates, by their stable codes. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const bootCatalog = defineMessageCatalog({
  'boot.roleTooLow': {
    text: 'this request needs the role {least}, but user "{name}" has the role {role}',
    former: ['this needs the role {least}, and {name} has the role {role}'],
  },
  'boot.forOperators': { text: '[visible to operators]' },
  'boot.changed': {
    text: 'this has changed since you looked at it, so nothing was done; check its current state',
  },
  'boot.exists': {
    text: 'this already exists, so nothing was done; edit it, or choose another name',
  },
  'boot.gone': { text: 'this no longer exists, so nothing was done' },
  'boot.reusedId': {
    text: 'the request id "{requestId}" was already used for a different request; check the change log',
  },
  'boot.outcomeUnknown': {
    text: 'this request was already received as change {id}, whose outcome is unknown; check whether it took effect',
  },
  'boot.starting': { text: '{name} is starting' },
  'boot.checkPending': { text: 'readiness check "{check}" has not passed yet' },
  'boot.checkFailed': { text: 'readiness check "{check}" failed and is retried: {problem}' },
  'boot.stopping': { text: '{name} is stopping' },
  /** Probes have no token, so this reason names no folder. */
  'boot.diskStalled': {
    text: 'the disk of the data folder has not responded for more than {seconds} s',
  },
  /** A `cannotLeadReason` of the queue, which the cluster shows as the problem of a node. */
  'boot.diskLow': {
    text: 'its disk has less than {size} MiB free (--mq.min-free); free up disk space',
    former: ['its disk has less than {size} MiB free (--mq.min-free); make space'],
  },
})
