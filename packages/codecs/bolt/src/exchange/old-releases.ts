/** Reads the refusals of servers up to 0.3.0, which state their cause only in the message. */

export function detailsOfOldRefusal(message: string): { readonly isUnknownRequest?: true } {
  return /^the request \S+ is unknown to this server$/.test(message)
    ? { isUnknownRequest: true }
    : {}
}
