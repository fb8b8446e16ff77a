/**
 * What rights add to a call. Real clients and servers run in this process, and take turns in short
 * batches. Each batch is compared with the neighbouring one of a pair that has no access control,
 * so that a change of the machine's speed affects both.
 */
import assert from 'node:assert/strict'
import { TestAccess } from '@settee/test-support/test-access'
import { inLanes, versionOf, type BenchOptions, type Figures, type Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { currentCaller } from '@settee/kit'
import { createRpcClient, createRpcServer, defineContract } from '@settee/rpc'
import { java, javaMethod } from '@settee/rpc/java'
import { createAdmission, createTls } from '../../../packages/calls/rpc/test/support/tls.ts'

interface Variant {
  readonly scheme: 'bolt' | 'dubbo'
  readonly hasTls: boolean
  /** `none` compares two equal pairs, and so shows the error of the method. */
  readonly identity: 'none' | 'certificate' | 'token'
}

const variants: readonly Variant[] = [
  { scheme: 'bolt', hasTls: false, identity: 'none' },
  { scheme: 'bolt', hasTls: true, identity: 'certificate' },
  { scheme: 'bolt', hasTls: false, identity: 'token' },
  { scheme: 'bolt', hasTls: true, identity: 'token' },
  { scheme: 'dubbo', hasTls: true, identity: 'certificate' },
  { scheme: 'dubbo', hasTls: false, identity: 'token' },
]
const text = { parameters: [java.string], returns: java.string, timeoutMs: 30_000 } as const
const contract = defineContract('bench.Echo', { echo: javaMethod(text), who: javaMethod(text) })
const request = 'x'.repeat(100)
const inFlight = 64
const batchSize = 2048

export async function measureRights(report: Report, { quick }: BenchOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const comparisons: Comparison[] = []
  for (const variant of variants) {
    const without = await startPair(stack, { ...variant, identity: 'none' })
    comparisons.push({ variant, without, checked: await startPair(stack, variant) })
  }
  // Warms up.
  for (const comparison of comparisons) await measureRound(comparison, quick ? 3 : 9)
  const all = await inTurns(comparisons, { quick }, (one) => measureRound(one, quick ? 3 : 21))
  const ours = { system: 'settee', version: await versionOf('settee'), ours: true, figures: {} }
  for (const [{ variant }, rounds] of all) {
    const label = `rights, ${variant.scheme}${variant.hasTls ? ' over TLS' : ''}, ${variant.identity}`
    addRounds(report, { case: label, ...ours }, rounds)
  }
}

interface Comparison {
  readonly variant: Variant
  readonly without: () => Promise<number>
  readonly checked: () => Promise<number>
}

/** Runs batches with and without the check, in alternating order. */
async function measureRound(
  { without, checked }: Comparison,
  batchCount: number,
): Promise<Figures> {
  const totals: number[] = []
  const differences: number[] = []
  for (let batch = 0; batch < batchCount; batch++) {
    const earlier = batch % 2 === 0 ? await without() : undefined
    const total = await checked()
    totals.push(total)
    differences.push(total - (earlier ?? (await without())))
  }
  return { cpuUsPerOp: median(totals), addedCpuUs: median(differences) }
}

/** The result runs one batch, and returns the CPU time of a call in us. */
async function startPair(
  stack: AsyncDisposableStack,
  { scheme, hasTls, identity }: Variant,
): Promise<() => Promise<number>> {
  const name = { none: 'anonymous', certificate: 'service', token: 'order' }[identity]
  const rules = new TestAccess({
    contracts: { 'bench.Echo': { call: [name, '!reports'] }, '*': { call: ['!test*', '!*@bank'] } },
  })
  const tls = hasTls && { admission: await createAdmission(createTls()) }
  const ofServer = identity !== 'none' && { access: rules.access }
  const server = createRpcServer({ application: 'echo', drainLimitMs: 0, ...tls, ...ofServer })
  server.serve(contract, { echo: (value) => value, who: () => currentCaller()?.name ?? '' })
  await server.start()
  stack.defer(() => server.stop())
  const ofClient = identity === 'token' && { access: rules.createToken(name).access }
  const rpc = createRpcClient({ application: 'bench', ...tls, ...ofClient })
  stack.defer(() => rpc.close())
  const client = rpc.client(contract, { addresses: [`${scheme}://${server.address}`] })
  if (identity !== 'none') assert.equal(await client.who(''), name)
  const call = async (): Promise<void> => assert.equal(await client.echo(request), request)
  return async () => {
    const before = process.cpuUsage()
    await inLanes(inFlight, (count) => count < batchSize, call)
    const { user, system } = process.cpuUsage(before)
    return (user + system) / batchSize
  }
}

function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1]!
}
