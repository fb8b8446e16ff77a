/** The rule for app ids. */

/** Continues a sentence that begins with the name of the setting. */
export const appIdRule =
  'must have 1 to 63 letters, digits, hyphens or underscores, and must not be "settee"'

export function isAppId(name: string): boolean {
  return /^[A-Za-z0-9][\w-]{0,62}$/.test(name) && name !== 'settee'
}
