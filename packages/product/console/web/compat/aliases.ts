/** Aliases for the exports of `@settee/console/web` that were renamed after release 6ed8e4b. */
import type { Incident, Need } from '@settee/boot/internal/api'
import { createElement, type ReactNode } from 'react'
import { IncidentNotices } from '../components/incident-list.tsx'
import { useMessages } from '../messages/language.tsx'
import type { MessageValues } from '../messages/translate.ts'
import type { Localizer } from '../section-definition.ts'
import { useModuleMessage } from '../use-sections.ts'
import { useUser } from '../use-user.ts'

/** @deprecated Use {@link Localizer}. */
export type Speaker<Key extends string> = Localizer<Key>
/** @deprecated Use {@link useMessages}. */
export const useWords: typeof useMessages = useMessages
/** @deprecated Use {@link useUser}. */
export const usePerson: typeof useUser = useUser

/** @deprecated Use {@link useModuleMessage}, whose function takes `message` in place of `sentence`. */
export function useTell(): (
  source: { readonly module: string; readonly sentence: string },
  key?: string,
  values?: MessageValues,
) => string {
  const translate = useModuleMessage()
  return ({ module, sentence }, key, values) =>
    translate({ module, message: sentence }, key, values)
}

/** @deprecated Use {@link IncidentNotices}. */
export function NeedNotices({ fits }: { readonly fits: (need: Need) => boolean }): ReactNode {
  return createElement(IncidentNotices, {
    fits: (incident: Incident) => fits({ ...incident, sentence: incident.message }),
  })
}
