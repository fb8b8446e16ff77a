/** Installs RocketMQ's gRPC client for Node, and starts rocketmq-process.ts with it. */
import { join } from 'node:path'
import { installNpm } from '@settee/interop/install'
import { startProgram, type JavaProgram } from '@settee/interop/java'
import { target } from './queue.ts'

export const nodeClientVersion = '1.0.8'

export function installNodeClient(): Promise<string> {
  return installNpm(target, `rocketmq-client-nodejs@${nodeClientVersion}`)
}

/** @param home the folder into which the client writes its own logs. */
export async function startNodeClient(home: string, logFile: string): Promise<JavaProgram> {
  const program = join(import.meta.dirname, 'rocketmq-process.ts')
  const words = [`HOME=${home}`, process.execPath, program, await installNodeClient()]
  return startProgram('env', words, logFile)
}
