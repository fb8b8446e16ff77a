/** Starts three JVMs with KvNode.java, and writes to the leader over Bolt. */
import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import {
  BoltCall,
  BoltPeer,
  createBytesCodec,
  createRequestTemplate,
  frameLength,
  responseStatus,
  type BoltFrame,
  type RequestTemplate,
} from '@settee/bolt/internal'
import { buildJava, startJava, textIn, type JavaProgram } from '@settee/interop/java'
import { systemClock, type SetteeError } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { Connection, parseAddress, TimerWheel } from '@settee/wire/internal'
import { findAddresses, type Setup, type Store } from './setup.ts'

export interface JRaftStore extends Store {
  readonly leader: JavaProgram
  readonly followers: readonly JavaProgram[]
}

const version = '1.4.1'
const template = createRequestTemplate({ codec: createBytesCodec(1), className: '[B' })

class Put extends BoltCall {
  readonly result = Promise.withResolvers<void>()
  readonly template: RequestTemplate = template
  readonly timeoutMs = 10_000
  readonly content: Buffer

  constructor(key: string, value: Buffer) {
    super()
    this.content = Buffer.concat([Buffer.from(String.fromCharCode(key.length) + key), value])
  }

  onAnswer({ status, bytes, contentStart, contentEnd }: BoltFrame): void {
    if (status === responseStatus.SUCCESS && contentStart === contentEnd)
      return this.result.resolve()
    const text = bytes.toString('utf8', contentStart, contentEnd)
    this.result.reject(new Error(`JRaft has refused a write with the status ${status}: ${text}`))
  }

  override onFailure(error: SetteeError): void {
    this.result.reject(error)
  }
}

export async function startJRaftStore(setup: Setup): Promise<JRaftStore> {
  const addresses = Object.values(await findAddresses())
  const nodes = await startNodes(setup, addresses)
  const readStatuses = () => Promise.all(nodes.map((node) => node.request('status')))
  const leader = await until(async () => {
    return nodes[(await readStatuses()).findIndex((status) => status['isLeader'])]
  })
  const peer = await connectBolt(setup.stack, addresses[nodes.indexOf(leader)]!)
  return {
    system: 'JRaft',
    version,
    pids: nodes.map(({ pid }) => pid),
    warmUpMs: 60_000,
    leader,
    followers: nodes.filter((node) => node !== leader),
    put(key, value) {
      const call = new Put(key, value)
      peer.call(call)
      return call.result.promise
    },
    get: async (key) =>
      Buffer.from(textIn(await leader.request('get', { key }), 'value'), 'base64'),
    countWrites: async () => (await readStatuses()).map((status) => status['writes'] as number),
  }
}

function startNodes({ stack, dir }: Setup, addresses: readonly string[]): Promise<JavaProgram[]> {
  const build = buildJava(join(import.meta.dirname, '../../java/jraft'), version)
  return Promise.all(
    addresses.map(async (address, at) => {
      const home = join(dir, `jraft-${at}`)
      await mkdir(home)
      const node = await startJava({
        build,
        mainClass: 'KvNode',
        arguments: [address, addresses.join(), home],
        // The collector with the best throughput, and a heap that need not grow.
        jvmArguments: ['-Xms1g', '-Xmx1g', '-XX:+UseParallelGC'],
        // RocksDB unpacks its library into the temporary folder, and Bolt logs below the home folder.
        properties: { 'java.io.tmpdir': home, 'user.home': home },
        logFile: join(build.target, 'logs', `${at}.log`),
      })
      return stack.adopt(node, (one) => one.stop())
    }),
  )
}

async function connectBolt(stack: AsyncDisposableStack, address: string): Promise<BoltPeer> {
  const socket = connect({ ...parseAddress(address)!, noDelay: true })
  stack.defer(() => void socket.destroy())
  await once(socket, 'connect')
  const timing = { clock: systemClock, wheel: new TimerWheel({ clock: systemClock }) }
  let peer!: BoltPeer
  const createPeer = (connection: Connection) => (peer = new BoltPeer({ connection, ...timing }))
  new Connection(socket, frameLength, createPeer, {})
  return peer
}
