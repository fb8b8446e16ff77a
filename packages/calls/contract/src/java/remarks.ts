/** What an import does not keep of a Java type, by type and member. */
import { printableLine } from '@settee/kit/internal'

/** Each sentence introduces a list of members. They are printed in this order. */
const explanations = {
  omittedSubclass:
    'these subclasses are left out; Settee refuses them as values of an abstract type, and otherwise reads only the fields of the base class',
  transientField: 'these fields are transient, so Hessian does not send them',
  hiddenField: 'these fields are left out, because a subclass has a field with the same name',
  collectionField:
    'these fields are left out, because Hessian sends only the items of a collection',
  multimap: 'these are untyped, because Hessian sends a multimap without its entries, even in Java',
  replacedClass: 'these are untyped, because Java replaces the object before it sends it',
  untypedClass: 'these are untyped, so each object that you send needs its $class',
  lowerBound: 'these lose the lower bound of a wildcard ("? super")',
  furtherBounds: 'these have only the first bound of a type variable',
  recursiveBound: 'these are untyped where a type variable has a bound that refers to itself',
  outerVariable: 'these are untyped where they use a type variable of an enclosing class',
  nestedArgument: 'these subclasses do not get the type arguments of their base class',
  exceptionFields: 'these are a JavaException whose fields are untyped',
  timestamp: 'these keep only milliseconds, because Hessian sends no finer part of a Timestamp',
  plainObject:
    'these maps are plain objects, in which keys such as "7" come first and a null key is "null"; --exact-maps makes each a Map',
} as const

export type Loss = keyof typeof explanations

export class Remarks {
  readonly #membersByLoss = new Map<string, Set<string>>()
  readonly #messages = new Set<string>()

  /** @param member such as `com.acme.Order.lines`. @param detail the type, or the reason. */
  add(loss: Loss, member: string, detail?: string): void {
    const members = this.#membersByLoss.get(loss) ?? new Set()
    members.add(detail === undefined ? member : `${member} (${detail})`)
    this.#membersByLoss.set(loss, members)
  }

  addMessage(text: string): void {
    this.#messages.add(text)
  }

  /** The members of a remark are on further lines. No name can start a line. */
  list(): string[] {
    const groups = Object.entries(explanations).flatMap(([loss, explanation]) => {
      const members = [...(this.#membersByLoss.get(loss) ?? [])].toSorted().map(printableLine)
      return members.length === 0 ? [] : [[`${explanation}:`, ...members].join('\n  ')]
    })
    return [...[...this.#messages].map(printableLine), ...groups]
  }
}
