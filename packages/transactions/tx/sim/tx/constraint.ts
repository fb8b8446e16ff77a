/**
 * A model of one foreign key in each database. Depending on its amount, a posting also removes a
 * reference to a parent, or removes that parent.
 */

export function constraintUseOf(delta: number): 'hold' | 'await' | undefined {
  return (['hold', 'await'] as const)[Math.abs(delta) % 5]
}
