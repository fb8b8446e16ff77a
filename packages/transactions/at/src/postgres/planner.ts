/**
 * Caches the plans of statements by their text. The first statement also reads the server's
 * version.
 */
import { checkBackslash, type Connection } from '@settee/drivers/internal/postgres'
import { createParseCache, loadPostgresGrammar } from '@settee/sql/internal/postgres'
import { loadEngine } from './load-engine.ts'
import type { Plan } from './plan.ts'
import type { ServerFeatures } from './write-target.ts'

/** The estimated size of a plan without its spliced texts, in bytes. */
const planBytes = 6 * 1024

/** The first server_version_num whose RETURNING supports old and new rows. */
const returningOldVersion = 180_000

/** @param maxBytes the maximum estimated size of the cache. */
export function createPlanner(
  maxBytes: number,
): (client: Connection, text: string) => Plan | Promise<Plan> {
  const plans = createParseCache<Plan>({ maxBytes })
  let features: ServerFeatures | undefined
  // If preloading fails, the first statement reports the error.
  Promise.all([loadPostgresGrammar(), loadEngine()]).catch(() => {})

  async function analyze(client: Connection, text: string): Promise<Plan> {
    features ??= await readFeatures(client)
    const { analyzeSql } = await loadEngine()
    const plan = analyzeSql({ grammar: await loadPostgresGrammar(), features }, text)
    plans.set(text, plan, planBytes + 4 * text.length)
    return plan
  }

  return (client, text) => {
    const plan = (): Plan | Promise<Plan> => plans.get(text) ?? analyze(client, text)
    return text.includes('\\') ? checkBackslash(client).then(plan) : plan()
  }
}

async function readFeatures(client: Connection): Promise<ServerFeatures> {
  const { rows } = await client.query({ text: 'SHOW server_version_num' })
  const version = Number((rows as { server_version_num: string }[])[0]!.server_version_num)
  return { hasReturningOld: version >= returningOldVersion }
}
