/** Our own protocol: exchanges on Bolt. Each may be made again when its answer is lost. */
import { defineProtocol, exchange } from '@settee/bolt'
import { taskOutcomeKinds } from '@settee/kit'
import { flag, list, oneOf, struct, text, uint } from '@settee/kit/fields'
import { mqErrors } from '../errors.ts'
import { maxReceiveCount } from './engine.ts'
import { envelope, maxBodyBytes, maxPropertyBytes } from './message.ts'

const nothing = struct({})
const subscription = { topic: text, group: text }
const delivery = struct({
  message: envelope,
  offset: uint,
  storedAt: uint,
  attempt: uint,
  receipt: text,
})

export const exchanges = {
  send: exchange('send', envelope, struct({ offset: uint, recallHandle: text })),
  recall: exchange('recall', struct({ topic: text, recallHandle: text }), flag),
  receive: exchange(
    'receive',
    struct({
      ...subscription,
      tags: list(text, maxPropertyBytes),
      maxAttempts: uint,
      startsAtEnd: flag,
      maxCount: uint,
      leaseMs: uint,
      waitMs: uint,
    }),
    list(delivery, maxReceiveCount),
  ),
  /** Has the receives of this connection answered now. */
  interrupt: exchange('interrupt', nothing, nothing),
  settle: exchange(
    'settle',
    struct({
      ...subscription,
      receipt: text,
      kind: oneOf(taskOutcomeKinds),
      afterMs: uint,
      reason: text,
    }),
    nothing,
  ),
}

export const protocol = defineProtocol({
  server: 'the queue',
  exchanges,
  maxFrameBytes: maxBodyBytes + 2 ** 17,
  windowBytes: 2 * maxBodyBytes,
  errors: mqErrors,
  codePrefix: 'SETTEE_MQ_',
})
