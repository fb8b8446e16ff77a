/** Reads a flag of a request as Dapr does: any other text means false. */

export function isTruthy(text: string): boolean {
  return /^(true|t|yes|y|on|1)$/i.test(text.trim())
}
