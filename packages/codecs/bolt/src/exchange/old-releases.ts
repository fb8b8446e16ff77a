/** Reads the refusals of servers up to 0.3.0, which state their cause only in the message. */

/** The first text is that of 0.1.0. */
const unknownRequest = /^(\S+ is unknown here|the request \S+ is unknown to this server)$/

export function detailsOfOldRefusal(message: string): { readonly isUnknownRequest?: true } {
  return unknownRequest.test(message) ? { isUnknownRequest: true } : {}
}
