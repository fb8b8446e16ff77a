/** What the shared pages must know about sagas or about workflows. */
import { useAnswer, type Api } from '@settee/console/internal/web'
import type { Named, SharedApi } from './api.ts'
import type { KindMessages } from './page-messages.ts'

export interface KindView {
  /** Names the module, the field with a definition's name, and the pages below `/NAMEs`. */
  readonly name: 'saga' | 'workflow'
  /** Its methods `list` and `definitions` have the form of {@link SharedApi}. */
  readonly api: Api
  readonly messages: KindMessages
  readonly groups: readonly string[]
  /** An example for the page without definitions. */
  readonly snippet: string
}

export function titleOf({ saga, workflow, version }: Named<{ version: string }>): string {
  return `${saga ?? workflow}@${version}`
}

/** Returns the address pattern of the list, of all definitions or of the one with this name. */
export function listPageOf({ name }: KindView, definition: string): string {
  return definition === '' ? `/${name}s` : `/${name}s/:${name}`
}

export function useVersions({ api }: Pick<KindView, 'api'>) {
  return useAnswer(api as SharedApi, 'definitions')
}
