/** The commands of blocks, with their bytes in a record at the time 0. Change none of them. */
import type { Command } from '../../../src/core/commands.ts'

const [filter, firings] = [Buffer.of(255), Buffer.of(3, 1)]
// prettier-ignore
const pack = {
  job: 'a', kind: 'retrying', line: 'l', write: 4, checksum: 5, at: 6, keptUntilMs: 7, sizeBytes: 8,
  filter, firings, versions: [9, 10], merged: [11],
} as const

export const goldenBlockCommands: readonly (readonly [Command, string])[] = [
  [{ kind: 'useBlocks', content: { maxCount: 1, maxBytes: 2 } }, '0000012e0102'],
  [{ kind: 'pack', content: pack }, '0000012f0001610300016c040506070801ff02030102090a010b'],
  [{ kind: 'unpack', content: { write: 4, at: 6, firings: [firings] } }, '00000130040601020301'],
  [{ kind: 'dropBlock', content: { write: 4 } }, '0000013104'],
  [{ kind: 'expire', content: { before: 1, maxBytes: 2 } }, '000001320102'],
]
