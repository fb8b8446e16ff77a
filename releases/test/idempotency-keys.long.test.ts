/** Work with Chinese names that 0.3.0 has stored keeps its idempotency keys. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { checkOut } from '../src/checkout.ts'
import { anyPorts, startControlPlane } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'

const old = await checkOut(readReleaseCommits().get('0.3.0')!)
after(() => old.remove())

const oldLines = [
  'job old job pay/订单-old/0',
  'message old invoice%2Epaid/shop/old',
  'saga old saga pay/old/扣款',
  'workflow old workflow pay/old/0/扣款#1',
]

test('stored work keeps its keys, and new work has one key that is valid in a header', async (t) => {
  /** Runs a worker until it has printed `count` different lines. */
  async function takeTurn(root: string, args: string[], count: number) {
    const worker = startNode(t, [join(root, 'releases/src/workflows/keys-process.ts'), ...args])
    const listLines = () => [...new Set(worker.stdout.split('\n').slice(0, -1))].toSorted()
    const onPoll = () => assert.equal(worker.child.exitCode, null, worker.stderr)
    await until(() => listLines().length >= count, { intervalMs: 500, onPoll })
    worker.child.kill('SIGTERM')
    await worker.ended
    return listLines()
  }
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}`, ...anyPorts]
  await using oldPlane = await startControlPlane(args, { root: old.path })
  assert.deepEqual(await takeTurn(old.path, [oldPlane.url, 'old'], 4), oldLines)
  await oldPlane.stop('SIGTERM')

  await using plane = await startControlPlane(args)
  const lines = await takeTurn(rootDirectory, [plane.url, 'new'], 8)
  assert.deepEqual(
    lines.filter((line) => line.includes(' old ')),
    oldLines,
  )
  for (const line of lines.filter((one) => one.includes(' new '))) assert.match(line, /^[ -~]+$/)
  assert.deepEqual(await takeTurn(rootDirectory, [plane.url], 8), lines)
})
