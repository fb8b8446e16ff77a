/** Reads the stored entries of a saga. */
import { readValue } from '@settee/bolt/internal'
import { refuseNewerMarker, refuseUnknownKind } from '@settee/kit/internal'
import type { Entry } from '../core/saga-log.ts'

const knownKinds: Record<Entry['is'], true> = {
  start: true,
  headerKeys: true,
  begin: true,
  enter: true,
  end: true,
  again: true,
  turn: true,
  heard: true,
  finish: true,
}
const subject = 'an entry of this saga'

/** @throws SETTEE_FORMAT_NEWER for an unknown entry, because skipping it could run a step twice. */
export function readEntries(texts: readonly string[]): Entry[] {
  return texts.map((text) => {
    refuseNewerMarker(subject, text)
    const entry = readValue(text) as Entry
    refuseUnknownKind(subject, entry.is, knownKinds)
    return entry
  })
}
