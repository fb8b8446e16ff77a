/** The address of the page as React state. */
import { useEffect, useSyncExternalStore } from 'react'
import { fillAddress, type Fields } from './address.ts'
import { escapeText, shortText } from './plain-text.ts'

/** Returns the address after the `#`, such as `/transactions/127.0.0.1:8091:7`. */
export function useAddress(): string {
  const address = useSyncExternalStore(watchHash, () => location.hash.slice(1) || '/')
  // Bookmarks and alerts from release 6ed8e4b use the former address.
  return address.replace(/^\/needs(?=$|\?)/, '/incidents')
}

/** The link to a page: `linkTo('/transactions/:xid', { xid })`. */
export function linkTo(pattern: string, fields?: Fields): string {
  return `#${fillAddress(pattern, fields)}`
}

/** Navigates to a link. With `replace`, the current page is removed from the browser history. */
export function follow(link: string, options: { readonly replace?: boolean } = {}): void {
  if (options.replace === true) location.replace(link)
  else location.assign(link)
}

export function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${escapeText(shortText(title))} · Settee`
  }, [title])
}

function watchHash(onChange: () => void): () => void {
  addEventListener('hashchange', onChange)
  return () => removeEventListener('hashchange', onChange)
}
