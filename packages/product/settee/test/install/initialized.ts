/** Runs `settee init` in a temporary folder, which builds and packs the checkout. */
import { join } from 'node:path'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { runSettee, type Ended } from '../process.ts'

const parent = createTemporaryFolder(untilExit)

/** Its folder `vendor` gets the tarball that `npm pack` makes in the root. */
export const projectFolder = join(parent, 'my-shop')

export function initProject(): Promise<Ended> {
  return runSettee(['init', 'my-shop'], { cwd: parent })
}
