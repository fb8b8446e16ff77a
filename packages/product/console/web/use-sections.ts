/** The loaded sections, for the pages that combine data of all services. */
import { createContext, useContext } from 'react'
import { useLateMessages } from './late-page.ts'
import type { Section } from './section-definition.ts'
import { useLanguage } from './messages/language.tsx'
import {
  capitalize,
  createTranslate,
  sharedMessages,
  type Messages,
  type MessageValues,
} from './messages/translate.ts'

export const SectionsContext = createContext<readonly Section[]>([])

export function useSections(): readonly Section[] {
  return useContext(SectionsContext)
}

type SectionModule = Pick<Section, 'api' | 'rephrase'> & { readonly messages: Messages<never> }

/** Returns the API and the messages that a section has for a module. */
export function findModule(
  sections: readonly Section[],
  module: string,
): SectionModule | undefined {
  return sections
    .flatMap((section): SectionModule[] => [section, ...(section.otherModules ?? [])])
    .find(({ api }) => api.module === module)
}

/**
 * Translates an English message of a module, if its section has a text for `key`. Values are
 * translated too: `{ choice: 'undo' }` uses the key `choice.undo`. A message without a key, and the
 * values `reason` and `remedy`, are looked up in the catalogs.
 */
export type TranslateModuleMessage = (
  source: { readonly module: string; readonly message: string },
  /** Such as `incident.rollbackStopped`. */
  key?: string,
  values?: MessageValues,
) => string

export function useModuleMessage(): TranslateModuleMessage {
  useLateMessages()
  const sections = useSections()
  const { language } = useLanguage()
  return ({ module, message }, key, values = {}) => {
    const section = findModule(sections, module)
    const t = createTranslate<never>(section?.messages ?? sharedMessages, language)
    const rephrase = section?.rephrase ?? String
    if (key === undefined) return rephrase(t.text(message))
    // Capitalize the message, because modules write their messages in lower case for terminals.
    const inEnglish = capitalize(message)
    // A catalog knows values that only the message has, such as the count of a bulk action.
    const isChange = language !== 'en' && key.startsWith('change.')
    const recognized = isChange ? t.recognize(message) : undefined
    if (recognized !== undefined) return rephrase(recognized)
    const translatedValues = Object.entries(values).map(([name, value]) => [
      name,
      typeof value === 'string'
        ? t.orElse(
            name === 'reason' || name === 'remedy' ? t.text(value) : value,
            `${name}.${value}`,
          )
        : value,
    ])
    return rephrase(t.orElse(inEnglish, key, Object.fromEntries(translatedValues) as MessageValues))
  }
}
