import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { lockDir } from './dir-lock.ts'

const childFile = path.join(import.meta.dirname, '../test/hold-lock-process.ts')

interface Contender {
  readonly child: ChildProcess
  /** `locked`, or the code of the error. */
  readonly outcome: Promise<string>
}

/** Another process that tries to lock the directory. */
function contend(t: TestContext, dir: string): Contender {
  const contender = startNode(t, [childFile, dir], { stdio: ['pipe', 'pipe', 'inherit'] })
  return { child: contender.child, outcome: contender.waitFor(/\S/).then((text) => text.trim()) }
}

test('a directory in use is refused with its path and the process id of the holder', async (t) => {
  const dir = createTemporaryFolder(t)
  const unlock = await lockDir(dir)
  await assert.rejects(lockDir(dir), {
    code: 'SETTEE_JOURNAL_LOCKED',
    message:
      `the journal directory ${dir} is in use by process ${process.pid}; ` +
      'stop that process or choose another directory',
    details: { dir, pid: process.pid, host: os.hostname() },
  })
  // The refused attempt has opened and closed the file, which must not release the lock.
  assert.equal(await contend(t, dir).outcome, 'SETTEE_JOURNAL_LOCKED')
  await unlock()
  // The file must stay, because another process may just have opened it.
  assert.deepEqual(await fs.readdir(dir), ['owner'])
  await (
    await lockDir(dir)
  )()
})

test('a killed process loses its lock, even if its process id is reused', async (t) => {
  const dir = createTemporaryFolder(t)
  const { child, outcome } = contend(t, dir)
  assert.equal(await outcome, 'locked')
  await assert.rejects(lockDir(dir), { code: 'SETTEE_JOURNAL_LOCKED' })
  child.kill('SIGKILL')
  await once(child, 'exit')
  const holder = { pid: process.pid, host: os.hostname() }
  await fs.writeFile(path.join(dir, 'owner.json'), JSON.stringify(holder))
  await (
    await lockDir(dir)
  )()
})

test('a process whose id is not visible here, as in a container, keeps its lock', async (t) => {
  const dir = createTemporaryFolder(t)
  const { child, outcome } = contend(t, dir)
  assert.equal(await outcome, 'locked')
  await fs.writeFile(path.join(dir, 'owner.json'), '{"pid":4194305,"host":"web-2"}')
  await assert.rejects(lockDir(dir), { message: /in use by process 4194305 on web-2; stop that/ })
  await fs.writeFile(path.join(dir, 'owner.json'), '')
  await assert.rejects(lockDir(dir), { message: /in use by another process; stop that/ })
  child.stdin!.end()
  await once(child, 'exit')
  await (
    await lockDir(dir)
  )()
})

test('only one of several concurrent processes gets the lock', async (t) => {
  const dir = createTemporaryFolder(t)
  const contenders = Array.from({ length: 4 }, () => contend(t, dir))
  const outcomes = await Promise.all(contenders.map(({ outcome }) => outcome))
  assert.deepEqual(outcomes.toSorted(), [...Array(3).fill('SETTEE_JOURNAL_LOCKED'), 'locked'])
})

test('an invalid lock file and a path that is not a directory are reported with a remedy', async (t) => {
  const dir = createTemporaryFolder(t)
  const file = path.join(dir, 'owner')
  await fs.writeFile(file, 'something else')
  await assert.rejects(lockDir(dir), {
    code: 'SETTEE_JOURNAL_DIR_UNUSABLE',
    message: /cannot be locked \(file is not a database\); .* remove .*\/owner if it is not empty/,
  })
  assert.equal(await fs.readFile(file, 'utf8'), 'something else')
  await assert.rejects(lockDir(file), { code: 'ENOTDIR' })
})
