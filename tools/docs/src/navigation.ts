/** The navigation of the site, read from the indexes of the core and of each book. */
import type { Page } from './pages.ts'

interface Link {
  readonly text: string
  readonly link: string
}

interface Group {
  readonly text: string
  readonly collapsed: boolean
  readonly items: readonly Link[]
}

/**
 * Returns a sidebar for each index, by the folder of the site in which it is shown. Each heading of
 * an index starts a group, and each table row or list item that starts with a link is a page.
 *
 * @param indexes have the paths and links of the site, such as `java/index.md` and `/java/seata.md`.
 */
export function createSidebars(indexes: readonly Page[]): Record<string, (Link | Group)[]> {
  return Object.fromEntries(
    indexes.map(({ path, text }) => {
      const folder = `/${path.replace(/index\.md$/, '')}`
      const isBook = folder !== '/' && folder !== '/zh/'
      const groups = text
        .split(/^##? /m)
        .slice(1)
        .map(readGroup)
        .filter(({ items }) => items.length > 0)
      return [folder, isBook ? [{ text: 'Settee manual', link: '/' }, ...groups] : groups]
    }),
  )
}

function readGroup(section: string): Group {
  const rows = section.matchAll(/^[|-] \[([^\]]*)\]\((\S*?)\.md(#\S*?)?\)/gm)
  return {
    text: section.slice(0, section.indexOf('\n')),
    collapsed: false,
    items: Array.from(rows, ([, text, page, anchor = '']) => ({
      text: text!.replaceAll('`', ''),
      link: page!.replace(/index$/, '') + anchor,
    })),
  }
}
