/** Finds the names through which a statement can run code that is stored in the database. */

export interface FunctionCall {
  readonly schema: string | undefined
  readonly name: string
  /** True if the call also runs in the query that reads the before image. */
  readonly isRepeated: boolean
  /** True for a relation that is read. It may be a view, or have policies, that call functions. */
  readonly isRelation?: true
  /** True if `name` is an operator, or the type of a cast. A function may implement either. */
  readonly isIndirect?: true
}

type Name = readonly { String?: { sval?: string } }[]

/** The calls in a syntax tree node and its descendants, without duplicates. */
export function callsOf(node: unknown, isRepeated = false): readonly FunctionCall[] {
  const calls = new Map<string, FunctionCall>()
  collectCalls(node, isRepeated, calls)
  return [...calls.values()]
}

function collectCalls(node: unknown, isRepeated: boolean, calls: Map<string, FunctionCall>): void {
  if (typeof node !== 'object' || node === null) return
  const add = (call: FunctionCall): void => void calls.set(JSON.stringify(call), call)
  for (const [key, value] of Object.entries(node) as [string, unknown][]) {
    if (key === 'FuncCall') {
      const { funcname = [] } = value as { funcname?: Name }
      const [name = '', schema] = funcname.map((part) => part.String?.sval ?? '').toReversed()
      add({ schema, name, isRepeated })
    } else if (key === 'RangeVar') {
      const { schemaname, relname = '' } = value as { schemaname?: string; relname?: string }
      add({ schema: schemaname, name: relname, isRepeated, isRelation: true })
    } else if (key === 'A_Expr' || key === 'TypeCast') {
      const { name: operator, typeName } = value as { name?: Name; typeName?: { names?: Name } }
      const name = (operator ?? typeName?.names)?.at(-1)?.String?.sval ?? ''
      add({ schema: undefined, name, isRepeated, isIndirect: true })
    }
    collectCalls(value, isRepeated, calls)
  }
}
