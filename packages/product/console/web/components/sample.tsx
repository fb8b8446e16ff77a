/** The first few items that a bulk action affects, for its dialog. */
import type { ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import { UserText } from './user-text.tsx'

const maxLines = 5

export function Sample(props: {
  /** The number of all affected items. */
  readonly count: number
  readonly lines: readonly string[]
}): ReactNode {
  const { format } = useMessages()
  const lines = props.lines.slice(0, maxLines)
  const restCount = props.count - lines.length
  return lines.length === 0 ? null : (
    <ul className="lines quiet">
      {lines.map((line, index) => (
        <li key={index}>
          <UserText text={line} lines={1} />
        </li>
      ))}
      {restCount > 0 && <li className="digits">… +{format.count(restCount)}</li>}
    </ul>
  )
}
