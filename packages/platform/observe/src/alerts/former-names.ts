/**
 * The former name of one built-in rule. The journal, the API and the labels for webhooks keep it,
 * because programs and receivers select by it. Text for users has the current name, and requests
 * may use either. The browser imports this file too.
 */

const incidentRule = { current: 'open-incident', former: 'needs-you' } as const

/** Rewrites a rule's name or a matcher for users. */
export function withCurrentNames(text: string): string {
  return replaceName(text, incidentRule.former, incidentRule.current)
}

/** Rewrites a rule's name or a matcher for the journal. */
export function withFormerNames(text: string): string {
  return replaceName(text, incidentRule.current, incidentRule.former)
}

/** Lets a name or a matcher use the built-in rule's current name, unless a user's rule has it. */
export function toStoredName(rules: readonly { readonly name: string }[], text: string): string {
  const isTaken = rules.some(({ name }) => name === incidentRule.current)
  return isTaken || !text.includes(incidentRule.current) ? text : withFormerNames(text)
}

/** A name is at the start of the text, or is the value of the label `alertname`. */
function replaceName(text: string, from: string, to: string): string {
  return text.replaceAll(/(?<=^\s*|\balertname\s*!?=\s*"?)[\w-]+(?![\w-]*\s*=[^=])/g, (name) =>
    name === from ? to : name,
  )
}
