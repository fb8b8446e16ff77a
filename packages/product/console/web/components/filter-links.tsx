/**
 * The filters of a list. They are links, so that each filter has an address and the Back button
 * works.
 */
import type { ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'

export interface FilterLink {
  readonly to: string
  readonly name: string
  readonly isCurrent: boolean
  /** The number of items that the filter selects, if it is known. */
  readonly count?: number | undefined
  /** Whether these items need an operator. A count above zero is then highlighted. */
  readonly isProblem?: boolean
}

export function FilterLinks(props: {
  readonly label: string
  readonly links: readonly FilterLink[]
}): ReactNode {
  const { format } = useMessages()
  return (
    <nav className="filter-links" aria-label={props.label}>
      {props.links.map(({ to, name, isCurrent, count, isProblem }) => (
        <a key={to} href={to} aria-current={isCurrent || undefined}>
          {name}{' '}
          {count !== undefined && (
            <span className="tab-count" data-tone={isProblem && count > 0 ? 'bad' : undefined}>
              {format.count(count)}
            </span>
          )}
        </a>
      ))}
    </nav>
  )
}
