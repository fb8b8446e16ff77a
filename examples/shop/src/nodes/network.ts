/**
 * A network in which each node has a namespace of its own, and a cable that can be pulled.
 *
 *     this machine ── switch (a bridge) ─┬─ node 1
 *                                        └─ node 2 …
 *
 * The namespaces have no names: each is held by a process that ends with this one, however that
 * ends, and the kernel then removes it with its cables and addresses.
 */
import { execFile, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'

export interface Network extends AsyncDisposable {
  readonly cidr: string
  /** The address of this machine in it. */
  readonly host: string
  readonly seats: readonly Seat[]
}

/** The place of one node. */
export interface Seat {
  readonly host: string
  /** What stands before a command that is to run there. */
  readonly enter: readonly string[]
  /** While it is not plugged, packets vanish in both directions and nobody is told. */
  plug(isPlugged: boolean): Promise<void>
}

/** Of the eight addresses of a /29, two are reserved and one is this machine's. */
export const maxSeats = 5
const commandLimitMs = 30_000

/** Rejects where the machine does not allow it: that takes Linux, root, iproute2 and util-linux. */
export async function openNetwork(seatCount: number): Promise<Network> {
  await using held = new AsyncDisposableStack()
  const addressOf = drawSubnet()
  const hub = await holdNamespace(held)
  const cable = `shop${hub}`
  await ip(hub, 'link add switch type bridge', 'link set switch up')
  const connect = async (pid: number, place: number): Promise<Seat> => {
    const [host, port] = [addressOf(place), `port${place}`]
    await ip(
      pid,
      `link add ${cable} type veth peer name ${port} netns ${hub}`,
      `address add ${host}/29 dev ${cable}`,
      `link set ${cable} up`,
    )
    const plug = (isPlugged: boolean) =>
      ip(hub, `link set ${port} up ${isPlugged ? 'master switch' : 'nomaster'}`)
    await plug(true)
    return { host, enter: enter(pid), plug }
  }
  const { host } = await connect(process.pid, 1)
  const seats: Seat[] = []
  while (seats.length < seatCount) {
    const pid = await holdNamespace(held)
    await ip(pid, 'link set lo up')
    seats.push(await connect(pid, 2 + seats.length))
  }
  await assertReaches(seats[0]!, host)
  const kept = held.move()
  const cidr = `${addressOf(0)}/29`
  return { cidr, host, seats, [Symbol.asyncDispose]: () => kept.disposeAsync() }
}

/** From the range for tests of networks (RFC 2544); not that of another run. */
function drawSubnet(): (place: number) => string {
  const [third, fourth] = [randomInt(256), 8 * randomInt(32)]
  const addressOf = (place: number): string => `198.19.${third}.${fourth + place}`
  const own = Object.values(networkInterfaces()).flat()
  return own.some((one) => one?.address === addressOf(1)) ? drawSubnet() : addressOf
}

/** @returns the id of the process that holds it. */
async function holdNamespace(held: AsyncDisposableStack): Promise<number> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; read end'], { detached: true })
  await once(holder, 'spawn')
  const lastWords = text(holder.stderr)
  held.defer(async () => {
    holder.stdin.destroy()
    await lastWords
  })
  const heard = await Promise.race([once(holder.stdout, 'data'), lastWords])
  if (typeof heard === 'string') throw new Error(heard.trim())
  return holder.pid!
}

/** A firewall of this machine may let nothing in. */
async function assertReaches(from: Seat, host: string): Promise<void> {
  await using server = createServer((socket) => socket.destroy())
  await once(server.listen(0, host), 'listening')
  const { port } = server.address() as AddressInfo
  const call = `net.connect(${port}, '${host}', () => process.exit())`
  await run([...from.enter, process.execPath, '--eval', call]).catch((cause: unknown) => {
    throw new Error('a namespace cannot reach this machine', { cause })
  })
}

function enter(pid: number): readonly string[] {
  return ['nsenter', `--target=${pid}`, '--net']
}

async function ip(pid: number, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await run([...enter(pid), 'ip', ...command.split(' ')])
}

function run([program, ...args]: readonly string[]): Promise<unknown> {
  return promisify(execFile)(program!, args, { timeout: commandLimitMs })
}
