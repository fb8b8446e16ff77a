/** Recognises the authentication schemes that sign in a connection, and not a request (RFC 4559). */

/** The headers hold lists, and repeated ones are joined with commas. */
const connectionScheme = /(?:^|,)[ \t]*(?:ntlm|negotiate|nego2|kerberos|credssp)(?![^ \t,])/i

export const credentialHeaders = ['authorization', 'proxy-authorization'] as const

export function namesConnectionScheme(value: string | undefined): boolean {
  return value !== undefined && connectionScheme.test(value)
}

/** Whether a response asks the client to sign in on this connection. */
export function isChallenge(head: {
  readonly status: number
  get(name: string): string | undefined
}): boolean {
  if (head.status === 401) return namesConnectionScheme(head.get('www-authenticate'))
  return head.status === 407 && namesConnectionScheme(head.get('proxy-authenticate'))
}
