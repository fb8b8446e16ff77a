/** One command of each kind that partitions add, and the bytes of a record that has only it. */
import type { Command } from '../../../src/core/commands.ts'

const [target, sender] = [
  { job: 'workflow:a@1', id: 'x' },
  { job: 'workflow:b@1', id: 'y' },
]
const signal = { signalId: 's', text: 'go', isAction: true, limits: { maxUnseen: 2, maxLength: 3 } }
const messages = [
  { kind: 'start', payload: 'p', trace: 't', isDetached: true },
  { kind: 'signal', signal },
  { kind: 'reply', text: 'r' },
] as const
const envelopes = messages.map((message, sequence) => ({
  sequence,
  sentAt: 9,
  target,
  sender,
  tag: 'g',
  message,
}))
const layout = {
  version: 7,
  journalIds: ['', 'j'],
  tables: [[0, 1]],
  grownIn: 3,
  families: [{ name: 'mail', isGathered: true, since: 5 }],
  turns: [{ unit: 'job mail', holder: 1, since: 6 }],
  definitions: 11,
  lastEarlyToken: 12,
  minToken: 13,
}

export const goldenPartitionCommands: readonly (readonly [Command, string])[] = [
  [{ kind: 'identify', content: { index: 1, journalId: 'j' } }, '0000011b0100016a'],
  [
    { kind: 'layout', content: layout },
    '0000011c0702000000016a01020001030100046d61696c01050100086a6f62206d61696c0101060b0c0d',
  ],
  [
    { kind: 'receive', content: { from: 1, envelopes, shortage: 'full' } },
    '0000011d01030009000c776f726b666c6f773a614031000178000c776f726b666c6f773a624031000179000167000170000174010109000c776f726b666c6f773a614031000178000c776f726b666c6f773a6240310001790001670100017302676f0102030209000c776f726b666c6f773a614031000178000c776f726b666c6f773a624031000179000167020172000466756c6c',
  ],
  [
    { kind: 'settle', content: { sequence: 4, reply: { tag: 'g', kind: 'taken', result: '' } } },
    '0000011e0401000167030000',
  ],
  [{ kind: 'forget', content: { from: 1, settledUpTo: 5, unsettled: [4] } }, '0000011f01050104'],
  [{ kind: 'skip', content: { lastSequence: 100 } }, '0000012064'],
]
