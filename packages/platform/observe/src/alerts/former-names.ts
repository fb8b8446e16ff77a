/**
 * The former names of one built-in rule and of two metrics. The journal, the API and the labels for
 * webhooks keep them, because earlier releases, programs and receivers select by them. Text for
 * people has the current names, and requests may use either. The browser imports this file too.
 */

export const incidentRule = { current: 'open-incident', former: 'needs-you' } as const

const currentNames: Readonly<Record<string, string>> = {
  [incidentRule.former]: incidentRule.current,
  settee_need: 'settee_incident',
  settee_trouble: 'settee_module_problem',
}

/** Rewrites a rule's name, a condition or a matcher for people. */
export function withCurrentNames(text: string): string {
  return replaceNames(text, currentNames)
}

/** Rewrites a rule's name, a condition or a matcher for the journal. */
export function withFormerNames(text: string): string {
  const entries = Object.entries(currentNames).map(
    ([former, current]) => [current, former] as const,
  )
  return replaceNames(text, Object.fromEntries(entries))
}

/** A name is at the start of the text, or is the value of the label `alertname`. */
function replaceNames(text: string, names: Readonly<Record<string, string>>): string {
  return text.replaceAll(/(?<=^\s*|\balertname\s*!?=\s*"?)[\w-]+(?![\w-]*\s*=[^=])/g, (name) =>
    Object.hasOwn(names, name) ? names[name]! : name,
  )
}
