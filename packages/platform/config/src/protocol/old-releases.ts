/** Reads the refusals of control planes up to 0.3.0, which state their cause only in the message. */

export function isOldTokenRefusal(message: string): boolean {
  return message.startsWith('the token is wrong; set SETTEE_TOKEN')
}

/** Returns the key of the secret that the control plane cannot decrypt, if that is the refusal. */
export function secretOfOldRefusal(message: string): string | undefined {
  return /^(\S+) was \w+ with another key/.exec(message)?.[1]
}
