/** Runs main.ts for a test. */
import type { TestContext } from 'node:test'
import { startNode, type ProcessResult } from '@settee/test-support/process'
import type { Database } from './site.ts'

/** @param fault the name of a planted fault. */
export function runHistories(
  t: TestContext,
  database: Database,
  seeds: string,
  fault?: string,
): Promise<ProcessResult> {
  const options = `${process.env['NODE_OPTIONS'] ?? ''} --import=${import.meta.resolve('./faults.ts')}`
  const env = { ...process.env, ...(fault && { PLANTED_FAULT: fault, NODE_OPTIONS: options }) }
  return startNode(t, [new URL('main.ts', import.meta.url), database, seeds], { env }).ended
}
