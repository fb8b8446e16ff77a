/**
 * The stream `format`. It is empty at version 5, which releases up to 0.4.0 write. They refuse a
 * journal in which an unknown stream has a record, so the first record also keeps them out.
 */
import { JsonCommands, newestFormatVersion } from '@settee/boot/internal'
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
