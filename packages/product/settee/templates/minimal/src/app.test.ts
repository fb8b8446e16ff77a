/** Tests the application with an in-memory control plane, on a free port. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { testApp } from 'settee/testing'
import { app } from './app.ts'

const tested = await testApp(app, { nondeterminism: 'fail' })
after(() => tested.stop())

test('greets a user', async () => {
  const response = await fetch(`${tested.urlOf()}/greetings/es?name=Ada`)
  assert.deepEqual(await response.json(), { text: 'Hola, Ada' })
})

test('an unknown language has status 404, and a missing name 400', async () => {
  assert.equal((await fetch(`${tested.urlOf()}/greetings/xx?name=Ada`)).status, 404)
  assert.equal((await fetch(`${tested.urlOf()}/greetings/en`)).status, 400)
})
