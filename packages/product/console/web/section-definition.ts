/** What a service declares to appear in the console. */
import type { ComponentType, ReactNode } from 'react'
import type { Api } from './live/module-api.ts'
import type { Format } from './messages/format.ts'
import type { Messages, Translate } from './messages/translate.ts'

/** The props of a page: the path and query fields of its address, as written by `linkTo`. */
export interface PageProps {
  readonly fields: Readonly<Record<string, string | undefined>>
}

/** The groups of the navigation, in their order. `top` has no heading. */
export const navigationGroups = ['top', 'work', 'traffic', 'data', 'operations'] as const
export type NavigationGroup = (typeof navigationGroups)[number]

/** The pages, overview card and messages of one service. */
export interface Section {
  readonly api: Api
  /** Further modules that the section's pages use, so that their changes can be translated and reverted. */
  readonly otherModules?: readonly { readonly api: Api; readonly messages: Messages<never> }[]
  /** The key `nav` is the section's name in the navigation. */
  readonly messages: Messages<'nav'>
  readonly icon: ReactNode
  /** The heading under which the navigation lists it. Default `operations`. */
  readonly group?: NavigationGroup
  /** The position in its group, smallest first. */
  readonly order: number
  /** Pages by pattern, such as `/transactions/:xid`. The navigation links to the first page. */
  readonly pages: Readonly<Record<string, ComponentType<PageProps>>>
  /** The section's card on the overview page. */
  readonly Card?: ComponentType
  /**
   * The section's panel on the page of an application; smaller `order` first. `Panel` gets the
   * fields `application` and `namespace`. Wrap it in `latePage`.
   */
  readonly applicationPanel?: { readonly order: number; readonly Panel: ComponentType<PageProps> }
  /** The section's part of the page of nodes. Wrap it in `latePage`. */
  readonly NodesPanel?: ComponentType<PageProps>
  /**
   * The login page, which replaces all other pages while no user is logged in. Only the login
   * section sets it.
   */
  readonly Entrance?: ComponentType<PageProps>
  /**
   * Reports work that is delayed but needs no operator. While there is such work, the overview does
   * not show a healthy status.
   */
  readonly delays?: Delays
  /** Rewrites a message of the module, such as an incident, before it is shown. */
  readonly rephrase?: (text: string) => string
}

/** How the overview page finds the delays of a section. */
export interface Delays {
  /** The API address whose response shows the delays, as returned by `addressOf`. */
  readonly address: string
  /** Returns one message for each delay in the response. */
  describe(response: never, localizer: Localizer<never>): readonly string[]
}

/** The translator and formats of a section in the user's language, and the server's current time. */
export interface Localizer<Key extends string> {
  readonly t: Translate<Key>
  readonly format: Format
  /** In ms since the Unix epoch. */
  readonly now: number
}
