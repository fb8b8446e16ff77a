/** The names of topics and groups, as users write them and as the queue stores them. */

/**
 * Percent-encodes the characters that the queue refuses: `orders.paid` becomes `orders%2Epaid`.
 * Different names stay different, and `%DLQ%shop` stays as it is.
 */
export function toQueueName(name: string): string {
  return name.replaceAll(/[^\w%|-]|%(?=[\dA-F]{2})/gu, (character) =>
    Array.from(
      new TextEncoder().encode(character),
      (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`,
    ).join(''),
  )
}

/** The reverse of {@link toQueueName}. Returns any other name unchanged. */
export function fromQueueName(stored: string): string {
  try {
    const name = stored.replaceAll(/(?:%[\dA-F]{2})+/g, (bytes) => decodeURIComponent(bytes))
    return /^[\p{L}\p{N}_.:/-]+$/u.test(name) && toQueueName(name) === stored ? name : stored
  } catch {
    return stored
  }
}
