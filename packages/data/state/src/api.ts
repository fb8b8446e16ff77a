/** The admin API of the control plane's store. It never returns a key or a value of state. */
import { countUpTo, requestFields } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

/** The length of the longest name. */
const maxTextLength = 1024

const ApplicationRow = v.object({
  /** The key prefix; empty for keys without one. */
  application: v.string(),
  keyCount: v.number(),
  lockCount: v.number(),
  sequenceCount: v.number(),
  /** As counted against the limits. */
  sizeBytes: v.number(),
})

const LockRow = v.object({
  application: v.string(),
  name: v.string(),
  owner: v.string(),
  fencingToken: v.string(),
  acquiredAt: v.number(),
  /** The time until the lease ends, unless the owner renews it. */
  remainingMs: v.number(),
})

const SequenceRow = v.object({
  application: v.string(),
  name: v.string(),
  /** In decimal, because it may exceed 2^53. */
  last: v.string(),
})

export const stateApi = defineContract('settee.State', {
  list: method({
    http: 'GET /applications',
    summary: 'List the applications that have state, locks or sequences, largest first.',
    request: v.object({}),
    response: v.object({
      applications: v.array(ApplicationRow),
      sizeBytes: v.number(),
      maxBytes: v.number(),
      maxApplicationBytes: v.number(),
    }),
  }),
  locks: method({
    http: 'GET /locks',
    role: 'operator',
    summary: 'List the locks that are held, oldest first.',
    request: v.object({
      application: v.optional(requestFields.text('Only the locks of this application.')),
      text: v.optional(
        requestFields.text('Only the locks whose name contains this text.', maxTextLength),
      ),
      limit: countUpTo(10_000, 100),
      skip: requestFields.skip,
    }),
    response: v.object({ locks: v.array(LockRow), total: v.number() }),
  }),
  sequences: method({
    http: 'GET /sequences',
    role: 'operator',
    summary: 'List the sequences with the last number that each has given out, oldest first.',
    request: v.object({
      application: v.optional(requestFields.text('Only the sequences of this application.')),
      text: v.optional(
        requestFields.text('Only the sequences whose name contains this text.', maxTextLength),
      ),
      limit: countUpTo(10_000, 100),
      skip: requestFields.skip,
    }),
    response: v.object({ sequences: v.array(SequenceRow), total: v.number() }),
  }),
  release: method({
    http: 'POST /locks/release',
    summary: 'Release a lock. Its owner may still be working, and notices at its next renewal.',
    request: v.object({
      fencingToken: requestFields.text('Fencing token of the lock, as in the list of locks.'),
    }),
    response: LockRow,
  }),
})
