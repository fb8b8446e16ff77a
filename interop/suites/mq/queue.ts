/** Controls queue-process.ts. */
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { startProgram, type JavaProgram } from '@settee/interop/java'

export const secret = 'night-shift'
/** The directory for installed clients and for logs. */
export const target = join(import.meta.dirname, '../../target/mq')

export interface Queue extends AsyncDisposable, Pick<JavaProgram, 'request' | 'logFile'> {
  readonly address: string
  /** Kills the queue with SIGKILL, and starts a new process with the same folder and port. */
  restart(): Promise<void>
}

export async function startQueue(dir: string, name: string, ...flags: string[]): Promise<Queue> {
  const port = await freePort()
  const words = [
    join(import.meta.dirname, 'queue-process.ts'),
    `--data=${join(dir, name)}`,
    ...`--rocketmq.enabled --rocketmq.port ${port} --rocketmq.secret ${secret} --rocketmq.check-every 1s`.split(
      ' ',
    ),
    '--tx.port=0',
    ...flags,
  ]
  const start = () => startProgram(process.execPath, words, join(target, `${name}.log`))
  let program = await start()
  return {
    address: `127.0.0.1:${port}`,
    logFile: program.logFile,
    request: (op, parameters) => program.request(op, parameters),
    async restart() {
      await program.stop()
      program = await start()
    },
    [Symbol.asyncDispose]: () => program.stop(),
  }
}
