/** Tells the consumers that pull over remoting from those that lease. */

/** Tasks keep the name of their last consumer, and this suffix decides their delivery. @format */
export const pullerSuffix = ' (remoting)'

export function isPullerName(consumer: string): boolean {
  return consumer.endsWith(pullerSuffix)
}
