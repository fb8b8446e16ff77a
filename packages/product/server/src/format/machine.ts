/**
 * The stream `format`. It is empty at version 5, which releases up to 0.4.0 write. They refuse a
 * journal in which an unknown stream has a record, so the first record also keeps them out.
 */
import { JsonCommands, newestFormatVersion } from '@settee/boot/internal'
import { unpack, type JournalCut } from '@settee/journal/internal'
import { refuseNewerVersion } from '@settee/kit/internal'

/** The format versions, with the oldest release that opens each. */
export const formatVersions = [
  { version: 5, oldestRelease: '0.4.0' },
  { version: 6, oldestRelease: '0.5.0' },
] as const

/** A record, and also the snapshot. @format */
interface StoredVersion {
  readonly version: number
}

export class FormatMachine extends JsonCommands<StoredVersion> {
  version: number = formatVersions[0].version

  apply({ version }: StoredVersion): void {
    refuseNewerVersion('the journal', version, newestFormatVersion)
    this.version = version
  }
  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify({ version: this.version }))
  }
  restore(bytes: Uint8Array): void {
    this.apply(JSON.parse(Buffer.from(bytes).toString()) as StoredVersion)
  }
}

/** The oldest release that opens a copy of the journal. */
export function findOldestRelease(cut: JournalCut): string {
  const machine = new FormatMachine()
  const { index = 0, snapshot, packs = [] } = cut.get('format') ?? {}
  if (index > 0) machine.restore(snapshot!)
  // A record has the form of a snapshot.
  for (const pack of packs) for (const record of unpack(pack)) machine.restore(record)
  return formatVersions.find(({ version }) => version === machine.version)!.oldestRelease
}
