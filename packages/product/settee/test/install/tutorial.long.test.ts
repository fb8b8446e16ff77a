/** Follows the whole tutorial from this checkout, and compares the outputs that the page shows. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { createScratch, root } from './project.ts'
import { TutorialReader } from './tutorial-reader.ts'
import { readSteps } from './tutorial-steps.ts'

const scratch = createScratch()

test('the tutorial works from settee init to the deployment', async () => {
  const steps = readSteps()
  assert.ok(steps.some(({ kind }) => kind === 'restart'))
  await using reader = await TutorialReader.create(root, join(scratch, 'shop'))
  for (const step of steps) await reader.follow(step)
})
