/** Which releases of Settee may run beside this one. */

/** The release of this code. Clients state it when they connect. */
export const release = '0.5.0'
/** The oldest release whose nodes and clients are accepted. */
export const previousRelease = '0.4.0'

/** Whether `version` is a release before `other`. A text that is no version is not older. */
export function isOlderRelease(version: string, other: string): boolean {
  const [numbers] = /^\d+\.\d+\.\d+/.exec(version) ?? [other]
  return numbers.localeCompare(other, 'en', { numeric: true }) < 0
}

/**
 * Returns why a node or client is refused, with the remedy; undefined if it is accepted.
 *
 * @param subject names it, such as `this client`.
 * @param version the latest release that it can be of.
 */
export function findReleaseRefusal(subject: string, version: string): string | undefined {
  if (!isOlderRelease(version, previousRelease)) return undefined
  return (
    `${subject} is of Settee ${version} or earlier, and ${release} runs only beside ${previousRelease}; ` +
    `upgrade through ${previousRelease}, or stop all older processes and start them with ${release}`
  )
}
