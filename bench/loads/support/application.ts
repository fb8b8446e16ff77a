/** Starts the application of a load. */
import type { App, AppContext } from 'settee'
import type { Setup } from '../../src/against/load.ts'

export async function startApp({ stack, argv }: Setup, app: App): Promise<AppContext> {
  return stack.adopt(await app.start({ argv: [...argv] }), (one) => one.stop()).context
}
