import assert from 'node:assert/strict'
import { sleep } from '@settee/kit'
const patienceMs = 90_000
/** The first value of `find` that is true. */
export async function until<Value>(
  find: () => Value | Promise<Value>,
): Promise<NonNullable<Value>> {
  for (const endMs = performance.now() + patienceMs; performance.now() < endMs; await sleep(20)) {
    const found = await find()
    if (found) return found
  }
  return assert.fail(`never ${String(find)}`)
}
