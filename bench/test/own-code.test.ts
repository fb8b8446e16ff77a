import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempDisposableSync, realpathSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { environmentWordsOf, verifyOwnCode } from '../src/against/project.ts'

test("a process passes only if it loads its project's Settee, and cannot load another", () => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'settee-own-code-'))
  const [own, other] = ['a', 'b'].map((name) => {
    const folder = join(realpathSync(scratch.path), name)
    const bundle = join(folder, 'node_modules/settee/bundle')
    mkdirSync(bundle, { recursive: true })
    writeFileSync(join(bundle, 'index.mjs'), '')
    return { folder, file: join(bundle, 'index.mjs') }
  })
  const hook = 'src/against/own-code-hook.ts'
  cpSync(join(import.meta.dirname, '..', hook), join(own!.folder, hook))
  function run(...words: string[]): { name: string; pid: number; stderr: string } {
    const [program, ...first] = environmentWordsOf(own!)
    const all = [...first, process.execPath, ...words]
    return { name: 'server', ...spawnSync(program!, all, { encoding: 'utf8' }) }
  }
  verifyOwnCode(own!, [run(own!.file)])
  assert.throws(() => verifyOwnCode(own!, [run('--eval', '0')]), /"server" has not loaded Settee/)
  assert.match(run(other!.file).stderr, /is not part of/)
})
