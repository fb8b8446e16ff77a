/** Compares the signatures of functions, methods and constructors. Parameters are never bivariant. */
import { TypeFlags } from 'typescript/sync'
import {
  below,
  differ,
  findClosest,
  reverse,
  type Comparer,
  type Difference,
  type Direction,
} from './difference.ts'
import type { Call, Parameter } from './type-reader.ts'

/** Each released overload needs a current one that can replace it. */
export function compareOverloads(
  comparer: Comparer,
  released: readonly Call[],
  current: readonly Call[],
  direction: Direction,
): Difference[] {
  return released.flatMap((before, i) => {
    if (current.length === 0) return differ(() => 'can no longer be called')
    const likeliestFirst = [...current.slice(i), ...current.slice(0, i)]
    return findClosest(likeliestFirst, (now) => [
      ...compareTypeParameters(comparer, before, now, direction),
      ...compareParameters(comparer, before, now, direction),
      ...below('()', comparer.compare(before.result, now.result, direction)),
      ...comparePredicates(comparer, before, now, direction),
    ])
  })
}

function compareTypeParameters(
  comparer: Comparer,
  before: Call,
  now: Call,
  direction: Direction,
): Difference[] {
  const { types } = comparer
  return before.typeParameters.flatMap((released, i) => {
    const current = now.typeParameters[i]
    const differences =
      current === undefined
        ? differ(() => 'is removed')
        : comparer.compare(
            types.constraintOf(released),
            types.constraintOf(current),
            reverse(direction),
          )
    return differences.length === 0 ? [] : below(`<${types.nameOf(released)}>`, differences)
  })
}

function compareParameters(
  comparer: Comparer,
  before: Call,
  now: Call,
  direction: Direction,
): Difference[] {
  const differences: Difference[] = []
  for (let i = 0; i < Math.max(before.parameters.length, now.parameters.length); i++) {
    const [released, current] = [parameterAt(comparer, before, i), parameterAt(comparer, now, i)]
    const step = `(${(released ?? current)!.name})`
    if (current === undefined) {
      differences.push(
        ...below(
          step,
          differ(() => 'is removed'),
        ),
      )
    } else if (direction === 'output' && !current.isOptional && (released?.isOptional ?? true)) {
      differences.push(
        ...below(
          step,
          differ(() => 'is newly required'),
        ),
      )
    } else if (released !== undefined) {
      differences.push(
        ...below(step, comparer.compare(released.type, current.type, reverse(direction))),
      )
    }
  }
  return differences
}

function parameterAt(
  { types }: Comparer,
  { parameters, signature }: Call,
  index: number,
): Parameter | undefined {
  const last = parameters.at(-1)
  if (index < parameters.length || last?.isRest !== true) return parameters[index]
  return { ...last, type: types.checker.getParameterType(signature, index)! }
}

function comparePredicates(
  comparer: Comparer,
  before: Call,
  now: Call,
  direction: Direction,
): Difference[] {
  if (!(before.result.flags & (TypeFlags.Boolean | TypeFlags.Void))) return []
  const { checker } = comparer.types
  const released = checker.getTypePredicateOfSignature(before.signature)?.type
  if (released === undefined) return []
  const current = checker.getTypePredicateOfSignature(now.signature)?.type
  if (current !== undefined) return below('()', comparer.compare(released, current, direction))
  return direction === 'output' ? differ(() => 'no longer narrows its argument') : []
}
