/**
 * A status as a small coloured label. It always has a text, so that colour is not the only
 * indicator. `Tone` selects the colour; `calm` is neutral.
 */
import type { ReactNode } from 'react'

export type Tone = 'good' | 'calm' | 'active' | 'waiting' | 'bad'

export function Label(props: {
  readonly tone: Tone
  /** A tooltip. */
  readonly title?: string
  readonly children: ReactNode
}): ReactNode {
  return (
    <span className="label" data-tone={props.tone} title={props.title}>
      {props.children}
    </span>
  )
}
