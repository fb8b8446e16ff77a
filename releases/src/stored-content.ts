/** Reads what a writer has left, so that it fails if a format is missing from its fixture. */
import assert from 'node:assert/strict'
import { open } from 'node:fs/promises'
import { openCopySession, readCut } from '@settee/cluster/internal/backup'
import { unpack, type JournalCut } from '@settee/journal/internal'
import { ByteReader } from '@settee/wire/internal'
import { readJournalCut } from '../../packages/product/server/test/support/stored-formats.ts'
import { runSettee } from './processes.ts'

export type StreamCut = ReturnType<JournalCut['of']>

export async function readJournal(url: string): Promise<JournalCut> {
  await using session = await openCopySession(url)
  const cut = await readCut(session.engine)
  return cut
}

/** Writes an offline backup to `file`. It has the journal's snapshots and records unchanged. */
export async function backUpJournal(file: string, ...flags: string[]): Promise<JournalCut> {
  await runSettee(['backup', file, '--offline', ...flags])
  await using handle = await open(file)
  const cut = await readJournalCut(handle)
  return cut
}

export function decodeRecords<Value>(
  { packs }: StreamCut,
  decode: (reader: ByteReader) => Value,
): Value[] {
  return packs.flatMap((pack) => Array.from(unpack(pack), (bytes) => decode(new ByteReader(bytes))))
}

export function assertHasKinds<Kind extends string>(
  place: string,
  records: readonly { readonly kind: Kind }[],
  kinds: readonly NoInfer<Kind>[],
): void {
  const missing = kinds.filter((kind) => !records.some((record) => record.kind === kind))
  assert.ok(missing.length === 0, `${place} lacks ${missing.join(', ')}`)
}

export function assertHasTexts(
  place: string,
  pieces: readonly Uint8Array[],
  texts: readonly string[],
): void {
  const bytes = Buffer.concat(pieces)
  const missing = texts.filter((text) => !bytes.includes(text))
  assert.ok(missing.length === 0, `${place} lacks ${missing.join(', ')}`)
}
