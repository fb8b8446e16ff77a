/**
 * Loads the sections of the console. Each service exports its section as `section` from
 * its `web/section.tsx`, or from a subfolder of `web` if it has several. All sections are
 * part of the first page load, but their pages can be loaded later; see `late-page.ts`.
 */
import type { Section } from './section-definition.ts'

const files = import.meta.glob<{ readonly section: Section }>('../../../*/*/web/**/section.tsx')

export async function loadSections(): Promise<readonly Section[]> {
  const modules = await Promise.all(Object.values(files).map((load) => load()))
  return modules.map(({ section }) => section).toSorted((one, other) => one.order - other.order)
}

/** Returns the address that the navigation links to. */
export function homeOf({ pages }: Section): string {
  return Object.keys(pages)[0] ?? '/'
}
