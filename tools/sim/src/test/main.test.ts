/** The output and exit code of the simulation command. */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { it } from 'node:test'

const main = fileURLToPath(new URL('../../../../scripts/sim/main.ts', import.meta.url))

function run(...args: readonly string[]): { status: number | null; lines: readonly string[] } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], {
    encoding: 'utf8',
  })
  return { status, lines: `${stdout}${stderr}`.trimEnd().split('\n') }
}

/** Starts a long run whose seeds fail, and ends it at the first seed that is reported. */
async function readStartOfLongRun(...args: readonly string[]): Promise<readonly string[]> {
  const options = ['--seeds', 'long', '--workers', '1', '--mutant', 'commit-keeps-locks']
  const child = spawn(process.execPath, [main, 'tx', ...options, ...args])
  const closed = once(child, 'close')
  const lines: string[] = []
  for await (const line of createInterface(child.stdout)) {
    lines.push(line)
    if (line.startsWith('seed ')) break
  }
  child.kill()
  child.stdout.destroy()
  await closed
  return lines
}

it('a long run starts at a random seed and prints how to repeat it, unless a seed is given', async () => {
  const announcement =
    /^starting at the random seed (\d+); repeat this run with: npm run sim -- tx --seed \1 --seeds \d+ --mutant commit-keeps-locks$/
  const [first, second] = await Promise.all([readStartOfLongRun(), readStartOfLongRun()])
  assert.match(first[0]!, announcement)
  assert.notEqual(first[0], second[0])
  const seed = announcement.exec(first[0]!)![1]!
  const repeated = await readStartOfLongRun('--seed', seed)
  assert.match(repeated.at(-1)!, /^seed \d+: /)
  assert.equal(repeated.at(-1), first.at(-1))
  assert.doesNotMatch(repeated[0]!, /random/)
})

it('seeds that pass end with a line that counts them', () => {
  const { status, lines } = run('tx', '--seeds', '3', '--workers', '2')
  assert.equal(lines.at(-1), '3 passed, 0 failed')
  assert.equal(status, 0)
})

it('a seed that fails says which rule was broken, shows events and how to run it again', () => {
  const { status, lines } = run('tx', '--seed', '1', '--mutant', 'commit-keeps-locks')
  const text = lines.join('\n')
  assert.match(text, /npm run sim -- tx --seed 1 --mutant commit-keeps-locks/)
  assert.match(text, /a commit frees its rows/)
  assert.match(text, /coordinator gets GlobalCommit/)
  assert.equal(lines.at(-1), '0 passed, 1 failed')
  assert.equal(status, 1)
})

it('an unknown name is refused with the list of known names', () => {
  const mistakes = [
    [
      ['nothing'],
      /npm run sim does not know "nothing"; choose one of: cluster, consensus, job-features, kv, mq, mq-database, naive-programs, partitions, raft, registry, replication, saga, scheduler, scheduler-eviction, state, tx, workflow, workflow-features/,
    ],
    [['tx', '--mutant', 'nothing'], /no mutant is called nothing; there are .*commit-keeps-locks/],
    [['tx', '--seeds', '0'], /--seeds must be a whole number from 1 on, not 0/],
  ] as const
  for (const [args, message] of mistakes) {
    const { status, lines } = run(...args)
    assert.match(lines.join('\n'), message)
    assert.equal(status, 1)
  }
})
