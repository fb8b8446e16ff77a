/** How a run ends if its flags or files are invalid. */
import { handleOutputErrors, printError } from '@settee/boot/internal/cli'
import { isSetteeError } from '@settee/kit/internal'

export async function reportErrors(run: () => Promise<void>): Promise<void> {
  handleOutputErrors()
  try {
    await run()
  } catch (error) {
    if (!isSetteeError(error)) throw error
    printError(error.message)
    process.exitCode = 2
  }
}
