/**
 * Translation: a key and values become a text in the user's language. Each section defines its own
 * messages, and the compiler checks that both languages have every key.
 */
import { en } from './en.ts'
import type { Language } from './pick-language.ts'
import { serverMessagesInChinese, sharedCatalogs } from './server-messages.ts'
import type { TranslatedCatalog } from './translated-catalog.ts'
import { zh } from './zh.ts'

export type { Language } from './pick-language.ts'
/** The keys of the messages that all pages share. */
export type SharedKey = keyof typeof en
export type MessageValues = Readonly<Record<string, string | number>>

/** The messages of a section and the shared messages, in both languages. */
export type Messages<Key extends string = SharedKey> = Readonly<
  Record<Language, Readonly<Record<Key, string>>>
> & { readonly catalogs?: readonly TranslatedCatalog[] }

export interface Translate<Key extends string = SharedKey> {
  (key: Key, values?: MessageValues): string
  /** Returns `fallback` if the key is unknown, as it may be with a newer server. */
  orElse(fallback: string, key: string, values?: MessageValues): string
  /**
   * Translates a server message that a catalog recognises. Any other text, such as the error of a
   * driver, is quoted as it is, and attributed to `by` if that is given.
   */
  text(text: string, by?: string): string
  /** Like `text`, but returns undefined for a text that no catalog has. */
  recognize(text: string): string | undefined
}

export const sharedMessages: Messages = {
  en,
  zh: { ...zh, ...serverMessagesInChinese },
  catalogs: sharedCatalogs,
}

/**
 * Defines the messages of a section, and adds the shared ones. `{name}` is replaced by a value, and
 * ` | ` separates the form for a `count` of one from the form for other counts.
 *
 * @param serverKeysInChinese Chinese texts for what the module reports in English: `incident.KIND`,
 *   `timeline.KIND` and `change.METHOD`, each with its values, and `choice.VALUE`.
 *
 * @param catalogs translate messages that arrive as plain text, such as a reason from the journal.
 *   The value `{error}` is translated in the same way, or quoted.
 */
export function defineMessages<const Texts extends Readonly<Record<string, string>>>(
  englishTexts: Texts,
  chineseTexts: Readonly<Record<keyof Texts, string>>,
  serverKeysInChinese: Readonly<
    Record<`${'incident' | 'timeline' | 'change' | 'choice'}.${string}`, string>
  > = {},
  ...catalogs: readonly TranslatedCatalog[]
): Messages<SharedKey | (keyof Texts & string)> {
  const mergedMessages = extendMessages(sharedMessages, englishTexts, {
    ...chineseTexts,
    ...serverKeysInChinese,
  })
  return { ...mergedMessages, catalogs: [...catalogs, ...(mergedMessages.catalogs ?? [])] }
}

/**
 * Adds messages that only the pages of a section use. If they are defined in a file that only
 * lazily loaded pages import, they add nothing to the first page load.
 */
export function extendMessages<
  Key extends string,
  const Texts extends Readonly<Record<string, string>>,
>(
  messages: Messages<Key>,
  englishTexts: Texts,
  chineseTexts: Readonly<Record<keyof Texts, string>>,
): Messages<Key | (keyof Texts & string)> {
  return {
    ...messages,
    en: { ...messages.en, ...englishTexts },
    zh: { ...messages.zh, ...chineseTexts },
  }
}

export function createTranslate<Key extends string>(
  messages: Messages<Key>,
  language: Language,
): Translate<Key> {
  const dictionary: Readonly<Record<string, string>> = messages[language]
  const translate = (key: Key, values: MessageValues = {}): string =>
    formatMessage(dictionary[key]!, values)
  const orElse = (fallback: string, key: string, values: MessageValues = {}): string =>
    Object.hasOwn(dictionary, key) ? formatMessage(dictionary[key]!, values) : fallback
  /** Returns the template in the user's language for a text, and the values in the text. */
  function findTemplate(
    text: string,
  ): readonly [string, Readonly<Record<string, string>>] | undefined {
    for (const { catalog, zh: inChinese } of messages.catalogs ?? []) {
      const match = catalog.identify(text) ?? catalog.identify(text.replaceAll('--embedded.', '--'))
      if (match === undefined) continue
      const { code, values } = match
      return [language === 'zh' ? inChinese[code]! : catalog.definitions[code]!.text, values]
    }
    return undefined
  }
  function recognize(text: string): string | undefined {
    const [template, values] = findTemplate(text) ?? []
    if (template === undefined) return undefined
    // A value may itself be a message, such as the cause of an error, so translate the values too.
    const translatedValues = Object.entries(values!).map(([name, value]) => {
      // A value in quotes is a name that a user chose, even if it equals a message such as "restart".
      const isName = text.includes(`"${value}"`) && name !== 'error'
      const recognizedValue = isName ? undefined : recognize(value)
      const fallback = recognizedValue ?? (name === 'error' ? translateText(value) : value)
      return [name, orElse(fallback, `${name}.${value}`)]
    })
    return formatMessage(template, Object.fromEntries(translatedValues) as MessageValues)
  }
  function translateText(text: string, by = ''): string {
    if (text === '') return ''
    const quotedText = orElse(text, by === '' ? 'foreign.text' : 'foreign.report', { text, by })
    return recognize(text) ?? quotedText
  }
  return Object.assign(translate, { orElse, text: translateText, recognize })
}

let areFlagsPrefixed = false

/** Sets whether templates name the control plane's settings as an embedding application takes them. */
export function setFlagsPrefixed(isEmbedded: boolean): void {
  areFlagsPrefixed = isEmbedded
}

/** The application shares the TLS files, and the nodes of a key-value store have their own flags. */
function prefixFlags(template: string): string {
  return template
    .replaceAll(/--(?!tls|kv\.max|embedded)(?=\w+\.[\w{])/g, '--embedded.')
    .replace('--journal', '--embedded')
}

/** Fills `{name}` from `values` and picks the form that fits `values.count`. */
export function formatMessage(template: string, values: MessageValues): string {
  const [singular = '', plural = singular] = template.split(' | ')
  const form = values['count'] === 1 ? singular : plural
  return (areFlagsPrefixed ? prefixFlags(form) : form).replaceAll(
    /\{(\w+)\}/g,
    (placeholder, name: string) => String(values[name] ?? placeholder),
  )
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
