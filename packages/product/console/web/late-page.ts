/**
 * Lazily loaded pages, which are not part of the first page load. They are fetched as soon as the
 * first page receives live data. Waiting for a click would be too late: by then the control plane
 * may be down, or may have been upgraded and serve different files.
 */
import { createElement, use, useSyncExternalStore, type ComponentType } from 'react'
import { defineMessages, type Language, type Messages } from './messages/translate.ts'
import type { PageProps } from './section-definition.ts'

type Page = ComponentType<PageProps>

/** The file of a page could not be fetched. */
export class PageLoadError extends Error {}

const fetchers = new Set<() => Promise<unknown>>()
const messageListeners = new Set<() => void>()
let loadedCount = 0

/**
 * Declares a lazily loaded page: `latePage(async () => (await import('./queues.tsx')).QueuesPage)`.
 */
export function latePage(load: () => Promise<Page>): Page {
  let page: Promise<Page> | undefined
  let hasFailed = false
  function fetchPage(): Promise<Page> {
    if (page === undefined || hasFailed) {
      hasFailed = false
      page = load().catch((cause: unknown) => {
        hasFailed = true
        throw new PageLoadError('the file of a page could not be fetched', { cause })
      })
    }
    return page
  }
  fetchers.add(fetchPage)
  // A failed page is fetched again only after a reconnect. Otherwise each render would retry.
  return (props) => createElement(use(page ?? fetchPage()), props)
}

/**
 * Returns messages that have only the section's name until the others are fetched with the late
 * pages. Until then, incidents and changes are shown in English.
 */
export function lateMessages(
  nav: Record<Language, string>,
  load: () => Promise<Messages<'nav'>>,
): Messages<'nav'> {
  const messages = defineMessages({ nav: nav.en }, { nav: nav.zh })
  fetchers.add(async () => {
    Object.assign(messages, await load())
    loadedCount++
    for (const listener of messageListeners) listener()
  })
  return messages
}

/** Renders the component again when late messages have arrived. */
export function useLateMessages(): void {
  useSyncExternalStore(subscribe, () => loadedCount)
}

function subscribe(listener: () => void): () => void {
  messageListeners.add(listener)
  return () => messageListeners.delete(listener)
}

/** Fetches all late pages that are not loaded yet. */
export function loadLatePages(): void {
  // A test uses this mark to measure the size of the first page load.
  performance.mark('late-pages')
  for (const fetchPage of fetchers) void fetchPage().catch(() => {})
}
