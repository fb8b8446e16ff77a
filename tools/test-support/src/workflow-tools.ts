/** The program that checks the files in .github/workflows. `npm run setup:integration` runs this file. */
import { join } from 'node:path'
import { installConda, programsFolder } from './install.ts'

/** Returns the path of the program, and installs it at first use. */
export async function findActionlint(): Promise<string> {
  return join(await installConda(programsFolder, 'actionlint=1.7.12'), 'bin', 'actionlint')
}

if (import.meta.main) await findActionlint()
