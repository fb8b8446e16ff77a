/** Recognises the authentication schemes that sign in a connection, and not a request (RFC 4559). */
import type { Head } from '@settee/http1/internal'

/**
 * Why an upstream connection must serve only one client. A previous sidecar sees an `evident` reason
 * in the messages. It must be told of an `announced` one: a setting, or credentials added here.
 */
export type Exclusivity = 'evident' | 'announced'

/** The headers hold lists, and repeated ones are joined with commas. */
const connectionScheme = /(?:^|,)[ \t]*(?:ntlm|negotiate|nego2|kerberos|credssp)(?![^ \t,])/i

export function namesConnectionScheme(value: string | undefined): boolean {
  return value !== undefined && connectionScheme.test(value)
}

/** Whether a response asks the client to sign in on this connection. */
export function isChallenge(head: Head): boolean {
  if (head.status === 401) return namesConnectionScheme(head.get('www-authenticate'))
  return head.status === 407 && namesConnectionScheme(head.get('proxy-authenticate'))
}
