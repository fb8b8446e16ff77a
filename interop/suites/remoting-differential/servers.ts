/** A Settee process and a RocketMQ broker, with the same short delays. */
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { startProgram } from '@settee/interop/java'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { target } from '../mq/queue.ts'
import { startRemotingRocketMq } from '../rocketmq/server.ts'
import type { Pair } from './pair.ts'

export interface Servers {
  readonly nameServers: Pair<string>
  readonly brokers: Pair<string>
  /** Kills Settee. RocketMQ shuts down normally, because a kill would lose confirmed commits. */
  restart(): Promise<unknown>
}

/** The delay of every level. */
export const delayMs = 1000
const delayLevels = '1s '.repeat(18).trim()

const brokerSettings = {
  messageDelayLevel: delayLevels,
  timerFlushIntervalMs: 3000,
  transactionTimeOut: 1000,
  transactionCheckInterval: 2000,
  transactionCheckMax: 100_000,
  // With the defaults, two threads of the broker spin while they wait.
  transactionOpBatchInterval: 3_600_000,
  transactionOpMsgMaxSize: 1,
  transactionMetricFlushInterval: 500,
  // These keep the broker small, and its answers independent of the machine's load.
  flushDiskType: 'ASYNC_FLUSH',
  osPageCacheBusyTimeOutMills: 600_000,
  mappedFileSizeCommitLog: 64 * 2 ** 20,
  mappedFileSizeConsumeQueue: 20_000,
  maxHashSlotNum: 10_000,
  maxIndexNum: 400_000,
}

export async function startServers(stack: AsyncDisposableStack): Promise<Servers> {
  const port = await freePort()
  const words = [
    join(import.meta.dirname, '../mq/queue-process.ts'),
    `--data=${createTemporaryFolder(stack)}`,
    '--tx.port=0',
    '--remoting.enabled',
    `--remoting.port=${port}`,
    `--remoting.delay-levels=${delayLevels}`,
    '--remoting.check-after=1s',
    '--remoting.check-every=1s',
  ]
  const start = (log: string) => startProgram(process.execPath, words, join(target, log))
  let settee = await start('differential.log')
  stack.defer(() => settee.stop())
  async function restartSettee(): Promise<void> {
    await settee.stop()
    settee = await start('differential-restarted.log')
  }
  const listenPort = await freePort()
  const rocketMq = await startRemotingRocketMq(stack, {}, { ...brokerSettings, listenPort })
  return {
    nameServers: { rocketMq: rocketMq.address, settee: `127.0.0.1:${port}` },
    brokers: { rocketMq: `127.0.0.1:${listenPort}`, settee: `127.0.0.1:${port}` },
    restart: () => rocketMq.restartBroker().then(restartSettee),
  }
}
