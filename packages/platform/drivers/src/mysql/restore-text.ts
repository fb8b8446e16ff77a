/**
 * Makes an error quote the application's original statement. The rewritten statement may be longer
 * and contain the keys of its rows.
 */
export function restoreText(error: unknown, executedSql: string, originalSql: string): void {
  if (!(error instanceof Error)) return
  const texts = error as unknown as Record<string, unknown>
  // The first read of `stack` copies the message, which an ORM may still add to.
  for (const name of error.message.includes(executedSql) ? ['message', 'stack', 'sql'] : ['sql']) {
    const text = texts[name]
    if (typeof text === 'string') texts[name] = text.replace(executedSql, () => originalSql)
  }
}
