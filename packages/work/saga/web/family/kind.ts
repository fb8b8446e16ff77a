/** What the shared pages must know about sagas or about workflows. */
import { useAnswer, type Api } from '@settee/console/internal/web'
import type { DefinitionView } from '../../src/api.ts'
import type { sagas } from '../api.ts'
import type { pageMessages } from '../page-messages.ts'

export interface KindView {
  /** Names the module, the field with a definition's name, and the pages below `/NAMEs`. */
  readonly name: 'saga' | 'workflow'
  /** Its methods `list` and `definitions` have the form of those of sagas. */
  readonly api: Api
  readonly messages: typeof pageMessages
  readonly groups: readonly string[]
  /** An example for the page without definitions. */
  readonly snippet: string
}

/** An object of the API, which has its definition's name in the field `saga` or `workflow`. */
export type Named<View> = Omit<View, 'saga'> & Partial<Record<KindView['name'], string>>
export type Version = Named<DefinitionView>

export function titleOf({ saga, workflow, version }: Named<{ version: string }>): string {
  return `${saga ?? workflow}@${version}`
}

/** Returns the address pattern of the list, of all definitions or of the one with this name. */
export function listPageOf({ name }: KindView, definition: string): string {
  return definition === '' ? `/${name}s` : `/${name}s/:${name}`
}

export function useVersions({ api }: Pick<KindView, 'api'>) {
  return useAnswer(api as typeof sagas, 'definitions')
}
