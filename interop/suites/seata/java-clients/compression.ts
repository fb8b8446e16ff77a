/** Java clients with each value of `transport.compressor`, which a JVM reads only once. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { startCoordinator } from '@settee/interop/coordinator'
import { textIn } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { messagesSince, openTap, type Tap } from '@settee/interop/tap'
import { FrameType, MessageType } from '@settee/tx/internal/protocol'
import { buildJavaClient, JavaClient, type ClientVersion } from './java-client.ts'
import { logFolder } from './run.ts'

const fixtureUrl = new URL(
  '../../../../packages/transactions/tx/test/fixtures/seata/compressed-frames.json',
  import.meta.url,
)
/** It fills several blocks of LZ4. */
const applicationData = JSON.stringify({ actionContext: { note: 'é 中 '.repeat(400) } })
const compressors = ['gzip', 'zip', 'bzip2', 'lz4', 'deflater', 'zstd']

function chooseVersions({ short }: TestSetOptions): ClientVersion[] {
  return short ? ['2.6.0'] : ['1.5.2', '2.6.0']
}

export function build(options: TestSetOptions): void {
  for (const version of chooseVersions(options)) buildJavaClient(version)
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  const recorded: Record<string, string> = {}
  for (const version of chooseVersions(options)) {
    for (const compressor of options.short ? ['lz4', 'zstd'] : compressors) {
      const check = async (): Promise<void> => {
        const tap = await runTransactions(version, compressor)
        recorded[`${version} ${compressor}`] = checkFrames(tap, compressor).toString('base64')
      }
      await report.group(version).check(`commit and rollback with ${compressor}`, check, 120_000)
    }
  }
  if (options.capture) await writeFile(fixtureUrl, `${JSON.stringify(recorded, undefined, 2)}\n`)
}

async function runTransactions(version: ClientVersion, compressor: string): Promise<Tap> {
  await using stack = new AsyncDisposableStack()
  const stop = (one: { stop(): Promise<void> }): Promise<void> => one.stop()
  const tap: Tap = stack.adopt(await openTap(() => coordinator.address), stop)
  const coordinator = stack.adopt(await startCoordinator({ advertisedAddress: tap.address }), stop)
  const client = await JavaClient.start({
    version,
    applicationId: `java-${version}-${compressor}`,
    coordinator: tap.address,
    logFolder,
    settings: { 'transport.compressor': compressor },
  })
  const session = stack.adopt(client, stop).session('main')
  const resource = await session.request('tccResource', { action: 'prepareStock' })
  const resourceId = textIn(resource, 'resourceId')
  for (const phase of ['commit', 'rollback'] as const) {
    const xid = await session.begin()
    await session.registerBranch({ branchType: 'TCC', resourceId, xid, applicationData })
    assert.equal(await session[phase](), phase === 'commit' ? 'Committed' : 'Rollbacked')
    assert.partialDeepStrictEqual(await session.request('calls'), { calls: [{ phase, xid }] })
  }
  assert.deepEqual([...coordinator.badPeers, ...tap.faults], [])
  return tap
}

/** Returns the frame that registers a branch. */
function checkFrames(tap: Tap, compressor: string): Buffer {
  const frames = tap.frames.filter(({ message }) => message !== undefined)
  for (const { from, frameType, compressed } of frames) {
    const isExpected =
      frameType === FrameType.Response
        ? from === 'coordinator' && !['bzip2', 'lz4'].includes(compressor)
        : from === 'client'
    assert.equal(compressed !== undefined, isExpected, `frame type ${frameType} of the ${from}`)
  }
  assert.partialDeepStrictEqual(messagesSince(tap, 0), [
    { type: MessageType.BranchCommit, applicationData },
  ])
  const registration = frames.find((frame) =>
    messagesSince({ ...tap, frames: [frame] }, 0).some(
      ({ type }) => type === MessageType.BranchRegister,
    ),
  )
  return registration!.compressed!
}
