import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { listCommands } from './commands.ts'
import { fullHelp, helpFor, shortHelp } from './help.ts'

const commands = await listCommands()
const byWords = new Map(commands.map((command) => [command.words, command]))

test('no two commands have the same name, and settee help lists each', async () => {
  assert.equal(byWords.size, commands.length)
  const help = await fullHelp()
  for (const { usage } of commands) assert.ok(help.includes(`\n  ${usage}`), usage)
})

test('every noun has list and show, a place in the short help, and a summary in its own help', async () => {
  const help = await shortHelp()
  for (const { name } of createControlPlane().modules) {
    if (!commands.some(({ words }) => words.startsWith(`${name} `))) continue
    assert.ok(byWords.has(`${name} list`) && byWords.has(`${name} show`), name)
    assert.match(help, new RegExp(`^ {2}[A-Z].* {2}(\\w+, )*${name}(,|$)`, 'm'))
    assert.match(await helpFor(name), /^Usage: .*\n\n[A-Z]/, name)
  }
  assert.ok(help.split('\n').length <= 30)
  assert.doesNotMatch(help, /.{81}/)
})

test('the command line imports no service', () => {
  const paths = globSync(['{bin,cli,commands,help}.ts', '{cli,commands}/*.ts'], {
    cwd: import.meta.dirname,
  })
  const imported = paths
    .filter((path) => !path.endsWith('.test.ts'))
    .map((path) => readFileSync(join(import.meta.dirname, path), 'utf8'))
    .flatMap((text) => text.match(/(?<='@settee\/)[a-z]+/g) ?? [])
  assert.deepEqual([...new Set(imported)].toSorted(), ['boot', 'kit', 'server'])
})
