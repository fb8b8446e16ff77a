/** The runtime of one application of a run file. It starts the application when its parent says so. */
import { once } from 'node:events'
import { enableCompileCache } from 'node:module'

/** The parent's first message. Its second one starts the application. */
export interface MemberSetup {
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

export type MemberEvent =
  | { readonly kind: 'listening'; readonly httpPort: number; readonly grpcPort: number }
  | { readonly kind: 'applicationReady' }
  | { readonly kind: 'applicationExited'; readonly code: number }

/** The parent reads the application's output from this file descriptor. */
const outputFd = 4

function send(event: MemberEvent): void {
  process.send!(event, () => {})
}

enableCompileCache()
const [{ args, env }] = (await once(process, 'message')) as [MemberSetup]
const [{ reportErrors }, { runApplication }] = await Promise.all([
  import('../report-errors.ts'),
  import('../one-application.ts'),
])
await reportErrors(() =>
  runApplication(args, {
    launch: {
      outputFd,
      // Python would hold its output back, because it writes to a pipe.
      env: { PYTHONUNBUFFERED: '1', ...env },
      onExit: (code) => send({ kind: 'applicationExited', code }),
    },
    async onListening(httpPort, grpcPort) {
      send({ kind: 'listening', httpPort, grpcPort })
      await once(process, 'message')
    },
    onReady: () => send({ kind: 'applicationReady' }),
  }),
)
