/** The attributes and the error code of a saga or workflow, as links to all that share them. */
import { linkTo, useMessages, UserText } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Searchable } from '../src/protocol/queries.ts'
import type { KindView } from './kind.ts'
import { durablePageMessages } from './page-messages.ts'

/** Returns rows for `Facts`. */
export function useSearchFacts(
  kind: KindView['name'],
  { attributes, errorCode }: Searchable,
): [string, ReactNode][] {
  const { t } = useMessages(durablePageMessages)
  const link = (text: string, filter: Record<string, string>): ReactNode => (
    <div key={text}>
      <a href={linkTo(`/${kind}s`, filter)}>
        <UserText text={text} />
      </a>
    </div>
  )
  const links = Object.entries(attributes ?? {}).map(([name, value]) => {
    const pair = `${name}=${value}`
    // A text field would lose a line break, and a comma separates pairs.
    const isPlain = !/[,\s\p{C}]/u.test(value)
    return link(pair, { attributes: isPlain ? pair : JSON.stringify({ [name]: value }) })
  })
  return [
    [t('attributes'), links.length === 0 ? null : links],
    [t('errorCode'), errorCode === undefined ? null : link(errorCode, { errorCode })],
  ]
}
