/**
 * Pages that the first one need not wait for. They are fetched as soon as that is live, not on a click:
 * by then the control plane may be away, or a newer one that has other files.
 */
import { createElement, use, type ComponentType } from 'react'
import type { PageProps } from './sections.ts'

type Page = ComponentType<PageProps>

/** The file of a page could not be fetched. */
export class PageLoadError extends Error {}

const fetchers = new Set<() => Promise<Page>>()

/** A page in a file of its own: `latePage(async () => (await import('./queues.tsx')).QueuesPage)`. */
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
  // One that failed stays failed until there is a new connection: else it would be tried for ever.
  return (props) => createElement(use(page ?? fetchPage()), props)
}

/** Fetches what is not there yet. */
export function loadLatePages(): void {
  // What is fetched after it does not belong to the first page.
  performance.mark('late-pages')
  for (const fetchPage of fetchers) void fetchPage().catch(() => {})
}
