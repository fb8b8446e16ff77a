import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { freePort } from '../src/free-port.ts'

const skip = process.platform !== 'linux'

test('another process cannot claim ports whose server does not listen yet', { skip }, async () => {
  const port = await freePort(-2)
  const script = `
    const { claimPort } = await import(${JSON.stringify(import.meta.resolve('../src/free-port.ts'))})
    console.log(JSON.stringify([await claimPort(${port}), await claimPort(${port - 2})]))`
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', script])
  assert.equal(String(output), '[false,false]\n')
})

test('the second port is also below the ports of outgoing connections', async () => {
  for (let draws = 0; draws < 10; draws++) assert.ok((await freePort(12_000)) + 12_000 < 32_000)
})
