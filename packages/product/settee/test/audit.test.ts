/** Tests the audit commands against a journal that was edited and given correct checksums. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ChangeMachine, type Incident } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { createFileJournalGroup, createReplica } from '@settee/journal/internal'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { runSettee, startSettee } from './process.ts'

test('an export is verified offline; an edited journal is an incident and always fails verification', async () => {
  await using stack = new AsyncDisposableStack()
  const path = createTemporaryFolder(stack)
  const start = (...flags: string[]) =>
    startControlPlane(stack, createControlPlane(), { argv: ['--log.level=off', ...flags] })
  const file = join(path, 'file')
  writeFileSync(file, 'the first way in')
  const first = await start('--login.enabled', `--login.admin-password-file=${file}`)
  const login = startSettee(['login', 'as', 'admin', '--url', first.url], { stdio: 'pipe' })
  login.child.stdin!.end('the first way in\n')
  const where = ['--url', first.url, '--token', (await login.ended).stdout.trim()]
  assert.match(
    (await runSettee(['login', 'add-user', 'eve', 'admin', ...where])).stdout,
    /password\W+[\w-]{20}/,
  )
  writeFileSync(file, (await runSettee(['export-changes', ...where])).stdout)
  const { changes } = first.context
  await first.stop()
  assert.match(
    (await runSettee(['verify', file, '--head', changes.chain.head])).stdout,
    /^2 links are valid; the chain contains the given head/,
  )

  const journals = createFileJournalGroup({ dir: join(path, 'journal') })
  const replica = createReplica({
    journal: journals.journal('changes'),
    machine: new ChangeMachine(),
  })
  await journals.start()
  await replica.start()
  for (const line of changes.export().lines) await replica.proposeAsync(line.replace('eve', 'eva'))
  await replica.stop()
  await journals.stop()

  const { url } = await start(`--data=${path}`)
  const incidents = async () =>
    (await ask(url, '/api/v1/system/incidents'))
      .json<Incident[]>()
      .filter(({ id }) => id === 'chain')
  const [incident] = await incidents()
  await runSettee(['acknowledge-break', String(incident!.values['mark']), '--by=ada', '--url', url])
  assert.deepEqual(await incidents(), [])
  const { code, stderr } = await runSettee(['verify', '--url', url])
  assert.equal(code, 1)
  assert.match(stderr, /altered at link 1/)
})
