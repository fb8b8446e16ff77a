/** Brings the user back to the page that they had opened, after a login at an identity provider. */

const key = 'settee.returnAddress'

/** The provider's redirect ends at the console's first page, without the part after `#`. */
export function leaveForProvider(url: string): void {
  try {
    sessionStorage.setItem(key, location.hash)
  } catch {
    // Without storage, the user arrives at the overview.
  }
  location.assign(url)
}

export function restoreAddress(): void {
  try {
    const hash = sessionStorage.getItem(key)
    sessionStorage.removeItem(key)
    if (hash?.startsWith('#/') && location.hash === '') location.replace(hash)
  } catch {
    // Without storage, no address was saved.
  }
}
