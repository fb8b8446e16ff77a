/**
 * Sends two statements in one round trip. A driver waits for each result before it sends the next
 * statement. Each round trip costs a write, a read and two context switches, which is most of the
 * cost of a short transaction. The extended protocol can pipeline both statements:
 *
 * ```
 * → Parse Bind Execute (BEGIN)  Parse Bind Describe Execute (the statement)  Sync
 * ← ParseComplete … CommandComplete (BEGIN) … CommandComplete  ReadyForQuery
 * ```
 *
 * When the first fails, the server skips the second.
 */
import type {
  LeadingStatement,
  PgClient,
  PgQuery,
  PgResult,
} from '@settee/drivers/internal/postgres'

export const begin: LeadingStatement = { text: 'BEGIN' }

/** Runs `leading` and then `query`, in one round trip if the driver allows it. */
export function queryAfter(
  client: PgClient,
  leading: LeadingStatement,
  query: PgQuery,
): Promise<PgResult> {
  // A query with placeholders but no values is not pipelined, so that it gets the same
  // simple-protocol error as without AT mode.
  const canPipeline = (query.values ?? []).length > 0 || !query.text.includes('$')
  if (client.queryAfter !== undefined && canPipeline) return client.queryAfter(leading, query)
  const { text, values = [], prepare } = leading
  const followsBegin = leading === begin
  return client
    .query({ text, values: [...values], prepare })
    .then(() => client.query({ ...query, followsBegin }))
}
