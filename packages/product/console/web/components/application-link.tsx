/** The name of an application, as a link to its page. */
import type { ReactNode } from 'react'
import { linkTo } from '../use-address.ts'
import { UserText } from './user-text.tsx'

export interface ApplicationName {
  readonly application: string
  /** Omit it if it is unknown. The page then finds the namespace by the name. */
  readonly namespace?: string | undefined
}

export const applicationPattern = '/applications/:application'

export function applicationLinkOf({ application, namespace }: ApplicationName): string {
  return linkTo(applicationPattern, {
    application,
    namespace: namespace === 'default' ? undefined : namespace,
  })
}

/** Renders nothing for an empty name. `children` replaces the name as the text of the link. */
export function ApplicationLink(
  props: ApplicationName & { readonly children?: ReactNode },
): ReactNode {
  if (props.application === '') return null
  return (
    <a className="application-link" href={applicationLinkOf(props)} translate="no">
      {props.children ?? <UserText text={props.application} />}
    </a>
  )
}
