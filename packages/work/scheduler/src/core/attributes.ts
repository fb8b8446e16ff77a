/** Keeps the index of attributes in step with the open firings; see protocol/attributes.ts. */
import { hash53 } from '@settee/kit/internal'
import { list, uint } from '@settee/kit/internal/fields'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import type { Attributes } from '../protocol/attributes.ts'
import { readSearchTerms } from '../protocol/search-terms.ts'
import { AttributeIndex } from './attribute-index.ts'
import type { Firing, Job, State, Stub } from './state.ts'

const pages = list(list(uint))

/** The index is stored, because only the rows have the attributes of evicted firings. */
export const attributeSection = {
  isUsed: (state: State): boolean => state.attributeIndex !== undefined,
  write: (writer: ByteWriter, state: State): void =>
    pages.write(writer, state.attributeIndex!.pages),
  read(reader: ByteReader, state: State): void {
    state.attributeIndex = new AttributeIndex(pages.read(reader) as number[][])
  },
}

/** Both actions can be repeated. */
export function indexAttributes(state: State, firing: Firing, action: 'add' | 'remove'): void {
  const attributes = firing.history && readSearchTerms(firing)
  if (attributes === undefined) return
  const index = (state.attributeIndex ??= new AttributeIndex())
  for (const term of termsOf(firing.job, attributes)) index[action](term, firing.id)
}

/** Yields open firings by rising id. Two values can share a hash, so the caller compares them. */
export function* findByAttributes(
  { attributeIndex, firings, stubs }: State,
  job: Job,
  attributes: Attributes,
  after: number,
): Generator<Firing | Stub> {
  for (const id of attributeIndex?.find(termsOf(job, attributes), after) ?? []) {
    const one = firings.get(id) ?? stubs.get(job, id)
    // The terms of a firing whose row was lost stay in the index.
    if (one?.job === job) yield one
  }
}

/** Snapshots store these hashes. @format */
function termsOf({ id }: Job, attributes: Attributes): number[] {
  return Object.entries(attributes).map(([name, value]) => hash53(`${id} ${name}=${value}`))
}
