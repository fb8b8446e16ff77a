/** The named parts at the end of a snapshot of version 5. A part that is empty is left out. */
import { refuseUnknownKind } from '@settee/kit/internal'
import { list, text } from '@settee/kit/internal/fields'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { attributeSection } from './attributes.ts'
import { blockSection } from './blocks/snapshot.ts'
import { keySection } from './keys.ts'
import { holderSection } from './permits/stored-holders.ts'
import { quotaSection } from './permits/stored-quotas.ts'
import { claimSection } from './permits/transitions.ts'
import type { State } from './state.ts'

export interface SnapshotSection {
  isUsed(state: State): boolean
  write(writer: ByteWriter, state: State): void
  read(reader: ByteReader, state: State): void
}

/** The names are stored. @format */
const sections: Readonly<Record<string, SnapshotSection>> = {
  attributes: attributeSection,
  blocks: blockSection,
  claims: claimSection,
  holders: holderSection,
  ids: {
    isUsed: ({ keptIds }) => keptIds.countAt(0) > 0,
    write: (writer, { keptIds }) => keptIds.write(writer),
    read: (reader, { keptIds }) => keptIds.read(reader),
  },
  keys: keySection,
  quotas: quotaSection,
  runs: {
    isUsed: (state) => state.hasRuns === true,
    write() {},
    read: (_, state) => void (state.hasRuns = true),
  },
}
const sectionNames = list(text)

export function listUsedSections(state: State): string[] {
  return Object.keys(sections).filter((name) => sections[name]!.isUsed(state))
}

export function writeSections(writer: ByteWriter, state: State): void {
  const names = listUsedSections(state)
  sectionNames.write(writer, names)
  for (const name of names) sections[name]!.write(writer, state)
}

export function readSections(reader: ByteReader, state: State): void {
  for (const name of sectionNames.read(reader)) {
    refuseUnknownKind("a section of the scheduler's snapshot", name, sections)
    sections[name]!.read(reader, state)
  }
}
