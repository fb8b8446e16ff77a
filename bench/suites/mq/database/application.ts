/**
 * The part that all applications share. An application is one process that sends and consumes. It
 * ends the run if a message arrives twice or with another's body, or does not arrive.
 */
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { inLanes, quantilesOf, reportReady } from '@settee/bench'
import { orderOf, type Order } from './orders.ts'

interface Application {
  readonly version: string
  send(order: Order): Promise<unknown>
  sendAll(orders: readonly Order[]): Promise<unknown>
  /** Passes each message to {@link onMessage}, until the returned function is called. */
  consume(): Promise<() => Promise<unknown>>
  /** Whether the store has recorded every message as finished. */
  isEmpty(): Promise<boolean>
}

/** Lasts until it has reached both minimums. */
export interface Load {
  /** The number of calls that wait for their confirmation. */
  readonly inFlight: number
  /** The number of messages in a call. Default 1. */
  readonly bulkSize?: number
  readonly minCount?: number
  readonly minMs?: number
  readonly maxPerSecond?: number
}

export interface Sent {
  readonly count: number
  readonly opsPerSecond: number
  /** From a send to its handler, or without a consumer to its confirmation. */
  readonly p50Ms: number
  readonly p99Ms: number
}

const maxStallMs = 60_000
/** When each was sent, in ms, by its sequence number. */
const unhandled = new Map<number, number>()
let latenciesMs: number[] = []
let nextSequence = 0
let stopConsumer: (() => Promise<unknown>) | undefined

export function onMessage({ sequence, id }: Order): void {
  const sentMs = unhandled.get(sequence)
  if (sentMs === undefined || id !== orderOf(sequence).id) {
    // The queue would catch an exception.
    console.error(`The message ${sequence} has arrived twice, or with a wrong body.`)
    process.exit(1)
  }
  unhandled.delete(sequence)
  latenciesMs.push(performance.now() - sentMs)
}

export function serveApplication(application: Application): void {
  reportReady(application.version, {
    send: (load: Load) => sendLoad(application, load),
    /** Consumes the backlog, and returns its size. */
    async startConsumer() {
      const count = unhandled.size
      stopConsumer = await application.consume()
      if (count > 0) await drain(application)
      return count
    },
    async stopConsumer() {
      await stopConsumer!()
      stopConsumer = undefined
    },
  })
}

async function sendLoad(application: Application, load: Load): Promise<Sent> {
  const { inFlight, bulkSize = 1, minCount = 0, minMs = 0, maxPerSecond = Infinity } = load
  const [first, startMs] = [nextSequence, performance.now()]
  using _ = failOnStall()
  latenciesMs = []
  await inLanes(
    inFlight,
    (count) => count * bulkSize < minCount || performance.now() < startMs + minMs,
    async (count) => {
      const earlyMs = startMs + (count * 1000) / maxPerSecond - performance.now()
      if (earlyMs > 0) await setTimeout(earlyMs + 20)
      const sentMs = performance.now()
      if (bulkSize === 1) await application.send(takeOrder(sentMs))
      else await application.sendAll(Array.from({ length: bulkSize }, () => takeOrder(sentMs)))
      if (stopConsumer === undefined) latenciesMs.push(performance.now() - sentMs)
    },
  )
  const count = nextSequence - first
  const opsPerSecond = (count * 1000) / (performance.now() - startMs)
  if (stopConsumer !== undefined) await drain(application)
  const { p50Ms, p99Ms } = quantilesOf(Float64Array.from(latenciesMs))
  return { count, opsPerSecond, p50Ms: p50Ms!, p99Ms: p99Ms! }
}

function takeOrder(sentMs: number): Order {
  unhandled.set(nextSequence, sentMs)
  return orderOf(nextSequence++)
}

async function drain(application: Application): Promise<void> {
  using _ = failOnStall()
  const isDone = async () => unhandled.size === 0 && (await application.isEmpty())
  while (!(await isDone())) await setTimeout(100)
}

function failOnStall(): Disposable {
  let lastCount = -1
  return setInterval(() => {
    assert.ok(latenciesMs.length > lastCount, `no progress, with ${unhandled.size} not handled`)
    lastCount = latenciesMs.length
  }, maxStallMs)
}
