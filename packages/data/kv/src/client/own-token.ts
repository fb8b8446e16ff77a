/** Lets a client identify itself with the token of its service. */
import { signChallenge } from '@settee/access/internal'
import type { Secret } from '@settee/kit/internal'

/** Returns the option `signChallenge`. It reads the token each time, because a file may replace it. */
export function signWith(token: string | Secret = ''): (challenge: string) => string | undefined {
  return (challenge) => signChallenge(typeof token === 'string' ? token : token.reveal(), challenge)
}
