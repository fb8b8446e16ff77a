/** Reads the logic that a schema change would create, so that it can be refused before it exists. */
import type { Context } from './context.ts'
import type { Logic } from './logic.ts'
import type { Outline } from './outline.ts'
import { tokensOf, triggerBodyOf, type Token } from './routine-code.ts'

const objects = /^(?:trigger|policy|rule|table|index|domain|operator|cast|view|function|procedure)$/

export function readNewLogic(text: string, { body, calls }: Outline, context: Context): Logic[] {
  if (body.kind !== 'schema' || !/^(?:\s|--.*\n|\/\*.*?(?:\*\/|\b))*(?:create|alter)\b/i.test(text))
    return []
  const tokens = tokensOf(text, context.grammar.name)
  const at = tokens.findIndex((token) => token.kind === 'word' && objects.test(token.text))
  const [object = '', name = ''] = [tokens[at]?.text, tokens[at + 1]?.text]
  const table = body.targets[0]?.name ?? name
  const logicOf = (
    kind: Logic['kind'],
    source: string | null,
    label = `the new ${object}`,
  ): Logic => ({
    table,
    kind,
    label,
    events: '',
    source,
  })
  const callsTo = (names: readonly string[]): Logic[] =>
    names.map((one) => logicOf('call', one, 'an expression'))
  const called = callsTo(calls.map((call) => call.name))
  if (object === 'rule' && tokens[0]!.text === 'create') return [logicOf('rule', text)]
  if (object === 'policy') return conditionsOf(tokens, text).map((one) => logicOf('policy', one))
  if (object === 'operator' || object === 'cast') return callsTo(tokens.map((token) => token.text))
  if (object !== 'trigger') return /^(?:table|index|domain)$/.test(object) ? called : []
  const source = triggerSourceOf(tokens, text, context)
  return source === undefined ? called : [...called, logicOf('trigger', source)]
}

/** The conditions after USING and WITH CHECK, in their parentheses. */
function conditionsOf(tokens: readonly Token[], text: string): string[] {
  const outer = tokens.filter(({ depth }) => depth === 0)
  return outer.flatMap(({ text: symbol, start }, at) =>
    symbol === '(' ? text.slice(start, outer[at + 1]!.end) : [],
  )
}

/** Undefined if the code is not known here. It is then checked when a statement activates it. */
function triggerSourceOf(
  tokens: readonly Token[],
  text: string,
  { grammar, definitions }: Context,
): string | undefined {
  if (grammar.name === 'mysql') return triggerBodyOf(text)
  const executeAt = tokens.findIndex((token) => token.kind === 'word' && token.text === 'execute')
  const open = tokens.findIndex((token, at) => at > executeAt && token.text === '(')
  return executeAt < 0 ? undefined : definitions.triggerCode.get(tokens[open - 1]!.text)
}
