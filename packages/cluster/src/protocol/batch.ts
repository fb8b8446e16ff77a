/**
 * The bytes of a batch. Big-endian.
 *
 *     | format = 1 | record … |        record: | length | stream | size (u32) | bytes |
 *
 * Records have no indexes: the checksums of batches form a chain, so they can be counted.
 */
import { ByteReader, ByteWriter } from '@settee/wire'
import { newerRelease } from '../errors.ts'

const format = 1

export function beginBatch(): ByteWriter {
  const writer = new ByteWriter(2048)
  writer.u8(format)
  return writer
}

export function encodeRecord(batch: ByteWriter, stream: string, record: Uint8Array): void {
  batch.u8(stream.length)
  batch.utf8(stream)
  batch.u32(record.length)
  batch.raw(record)
}

/** @throws SETTEE_CLUSTER_NEWER_RELEASE. */
export function decodeRecords(
  bytes: Uint8Array,
  take: (stream: string, record: Uint8Array) => void,
): void {
  const reader = new ByteReader(bytes)
  const written = reader.u8()
  if (written !== format) throw newerRelease(`a batch has the format ${written}`)
  while (reader.remaining > 0) take(reader.utf8(reader.u8()), reader.raw(reader.u32()))
}
