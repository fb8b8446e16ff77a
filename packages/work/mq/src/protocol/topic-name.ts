/**
 * A topic with a dot has two spellings. RocketMQ allows no dot, so it is stored
 * and sent in the form that the runtime gives it. Convert a name where it enters from a user.
 *
 *     written: invoice.paid        stored: invoice%2Epaid
 */

/** Returns a stored name unchanged. */
export function toStoredTopic(name: string): string {
  if (!name.includes('.')) return name
  return name.replaceAll(/%(?=[\dA-F]{2})/g, '%25').replaceAll('.', '%2E')
}

/** The spelling for users to read. {@link toStoredTopic} reverses it. */
export function toWrittenTopic(stored: string): string {
  const written = stored.replaceAll('%2E', '.').replaceAll('%25', '%')
  return toStoredTopic(written) === stored ? written : stored
}

/** Names a topic in a message for users: `topic "invoice.paid"`. */
export function nameTopic(stored: string): string {
  return `topic "${toWrittenTopic(stored)}"`
}

/** Gives each topic that a message names its written spelling. */
export function withWrittenTopics(message: string): string {
  return message.replaceAll(/(?<=[Tt]opic "|主题 |settee mq [a-z-]+ '?)[\w%|-]+/g, (stored) =>
    toWrittenTopic(stored),
  )
}
