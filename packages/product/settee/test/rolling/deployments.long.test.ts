import { test } from 'node:test'
import { crash, deployUnderLoad, rollOver, stopWhileStarting } from './scenario.ts'

test('twenty rolling deployments into empty folders lose and double nothing', async (t) => {
  await deployUnderLoad(t, Array(20).fill(rollOver))
})

test('crashes and evictions lose and double nothing either', async (t) => {
  await deployUnderLoad(t, [crash, stopWhileStarting, crash, rollOver])
})
