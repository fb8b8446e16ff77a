/**
 * A name, id, key or reason that a user has chosen, for a list. It cannot reorder the text beside it,
 * and a long one takes only a few lines, with the rest as a tooltip.
 */
import type { ReactNode } from 'react'
import { escapeText, shortText } from '../plain-text.ts'

/** A text of up to this many characters fits into any column. */
const maxShortLength = 28
const maxLength = 2000

export function UserText(props: {
  readonly text: string
  /** The number of lines after which a long text is cut. Default 2. */
  readonly lines?: number
}): ReactNode {
  const text = escapeText(shortText(props.text, maxLength))
  if (text.length <= maxShortLength) return <bdi>{text}</bdi>
  return (
    <bdi className="long-text" title={text} style={{ WebkitLineClamp: props.lines ?? 2 }}>
      {text}
    </bdi>
  )
}
