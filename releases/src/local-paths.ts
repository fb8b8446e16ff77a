/** Keeps the paths of the machine that writes a snapshot out of its files. */
import { readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, sep } from 'node:path'

/** Throws if a file in `folder` names the checkout `root`, or a temporary folder of Settee. */
export function refuseLocalPaths(folder: string, root: string): void {
  const paths = [join(root, sep), join(tmpdir(), 'settee-')]
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const file = join(entry.parentPath, entry.name)
    const bytes = readFileSync(file)
    const found = paths.find((path) => bytes.includes(path))
    if (found !== undefined) throw new Error(`${relative(folder, file)} contains the path ${found}`)
  }
}
