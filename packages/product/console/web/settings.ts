/**
 * The user's preferences in local storage. If storage is forbidden, as in private windows, a choice
 * lasts until the page is reloaded.
 */
type Setting = 'language' | 'name' | 'namespace'

export function readSetting(name: Setting): string | null {
  try {
    return localStorage.getItem(`settee.${name}`)
  } catch {
    return null
  }
}

export function writeSetting(name: Setting, value: string): void {
  try {
    localStorage.setItem(`settee.${name}`, value)
  } catch {
    // The choice still applies to the current page.
  }
}
