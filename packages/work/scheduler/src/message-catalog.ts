/** The messages that the journal stores or that the console translates, by stable code. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const messageCatalog = defineMessageCatalog({
  'job.notFound': { text: 'there is no job "{name}"', former: ['there is no job {name}'] },
  'job.moreThanListed': {
    text: 'nothing was cancelled, because the job has new firings; check them again',
  },
  'job.firingNotFound': {
    text: 'job "{name}" has no firing {id}, or the firing has ended and is no longer stored',
    former: ['{name} has no firing {id}, or it has ended and is not kept any more'],
  },
  'job.timedOut': {
    text: 'the handler did not end within the timeoutMs of its job',
    former: ['the handler has not ended within the timeoutMs of its job'],
  },
  'job.replaced': { text: 'a newer firing has replaced the run' },
  'job.cancelled': {
    text: 'an operator cancelled the run',
    former: ['a person has cancelled the run'],
  },
  'job.takenOver': {
    text: 'the run is no longer assigned to this worker, and may be running on another',
    former: ["the run is this worker's no more, and may be with another"],
  },
  'job.stoppedBeforeStart': {
    text: 'the run was stopped before it started',
    former: ['it was stopped before it began'],
  },
  'job.noHandler': {
    text: 'the worker has no handler "{handler}"',
    former: ['its worker has no handler {handler}'],
  },
  'job.applicationStopping': {
    text: 'the application is stopping',
    former: ['its application is stopping'],
  },
  'job.workerBlocked': {
    text: 'other handlers blocked the worker',
    former: ['other handlers have blocked its worker'],
  },
  'job.workerSilent': {
    text: 'the worker sent no heartbeat for {seconds} s; a handler may block its event loop, or the network is down',
    former: [
      'its worker was silent for {seconds} s; a handler may block its event loop, or the network is cut',
    ],
  },
  'job.workerGone': {
    text: 'the worker disconnected and did not return',
    former: ['its worker is gone'],
  },
  'job.notSent': {
    text: 'the run had not been sent yet: {error}',
    former: ['it had not been sent yet: {error}'],
  },
  'job.abortIgnored': {
    text: 'the handler did not end within {seconds} s of its abort ({why}), and may still run; make it observe run.signal',
    former: [
      'its handler has not ended {seconds} s after its signal aborted ({why}), and may still run; let it heed run.signal',
    ],
  },
})
