/** A long identifier that may wrap between its words. A word breaks only if it cannot fit. */
import { Fragment, type ReactNode } from 'react'

export function Breakable({ text }: { readonly text: string }): ReactNode {
  return (
    <span className="breakable" translate="no">
      {text.split(/(?<=[/:@._]+)(?=[^/:@._])|(?<=[a-z])(?=[A-Z])/).map((part, index) => (
        // The order of the parts never changes, so the index is a stable key.
        <Fragment key={index}>
          {index === 0 ? null : <wbr />}
          {part}
        </Fragment>
      ))}
    </span>
  )
}
