/**
 * Small durable facts about the queue, a topic or a subscription, as named texts.
 *
 *     store.setAttribute(topic.id, 'owner', 'billing')   // then: await store.durable()
 *     state.attributes.get(topic.id, 'owner')
 *
 * The attributes of a topic or a subscription are removed with it. Whoever sets attributes of the
 * queue must limit their number. In data that a release up to 0.3.0 has written, an attribute may
 * be missing or outdated.
 */
import { formatVersion, list, struct, text, uint, type Field } from '@settee/kit/internal/fields'
import type { ByteReader } from '@settee/wire/internal'

/** The id under which the queue's own attributes are kept. No topic or subscription has it. */
export const wholeQueue = 0

/** The attribute that stores `Subscription.heldFrom`. @format */
export const heldFromName = 'held-from'

/** The attribute of a subscription that is `hold` if its dead letters hold their keys. @format */
export const onDeadLetterName = 'on-dead-letter'

/** The attribute of a subscription whose consumers have `onFailure`. @format */
export const onFailureName = 'on-failure'

/**
 * With an offset, the attribute of a subscription that marks a dead letter for `onFailure`. Its value
 * is the number of calls so far. @format
 */
export const failureMarkPrefix = 'failure of '

export interface Attribute {
  /** The id of a topic or a subscription, or {@link wholeQueue}. */
  readonly id: number
  readonly name: string
  /** At most 65,535 bytes. An empty value removes the attribute. */
  readonly value: string
}

const versioned = struct({
  format: formatVersion('the attributes of the queue', 1),
  attributes: list(struct({ id: uint, name: text, value: text })),
})

export const storedAttributes: Field<readonly Attribute[]> = {
  write: (writer, attributes) => versioned.write(writer, { format: 1, attributes }),
  read: (reader) => versioned.read(reader).attributes,
}

/** Adds an optional last field to a record, with attributes that change atomically with it. */
export function withAttributes<Value extends object>(
  field: Field<Value>,
): Field<Value & { readonly attributes?: readonly Attribute[] | undefined }> {
  return {
    write(writer, value) {
      field.write(writer, value)
      if (value.attributes !== undefined) storedAttributes.write(writer, value.attributes)
    },
    read(reader) {
      const value = field.read(reader)
      if ((reader as ByteReader).remaining === 0) return value
      return { ...value, attributes: storedAttributes.read(reader) }
    },
  }
}

export class Attributes {
  /** By id, and then by name. */
  readonly values: Map<number, Map<string, string>> = new Map()

  get(id: number, name: string): string | undefined {
    return this.values.get(id)?.get(name)
  }

  /** The attributes whose names start with `prefix`, by the rest of the name, oldest first. */
  withPrefix(id: number, prefix: string): Map<string, string> {
    const matches = new Map<string, string>()
    for (const [name, value] of this.values.get(id) ?? [])
      if (name.startsWith(prefix)) matches.set(name.slice(prefix.length), value)
    return matches
  }

  /** Only for records and snapshots. Other code calls `store.setAttribute`. */
  apply({ id, name, value }: Attribute): void {
    const named = this.values.get(id) ?? new Map<string, string>()
    if (value === '') named.delete(name)
    else named.set(name, value)
    if (named.size === 0) this.values.delete(id)
    else this.values.set(id, named)
  }

  save(): Attribute[] {
    return [...this.values].flatMap(([id, named]) =>
      Array.from(named, ([name, value]) => ({ id, name, value })),
    )
  }
}
