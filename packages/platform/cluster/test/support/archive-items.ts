/** A kind of record for the tests of archives in tables. */
import { toViewJson, type RecordCodec, type TableLayout } from '@settee/journal/internal/archive'

export interface Item {
  readonly id: number
  readonly at: number
  readonly key: string
  readonly data: readonly string[]
}

export const codec: RecordCodec<Item> = {
  version: 1,
  write({ id, at, key, data }, writer) {
    for (const number of [id, at, data.length]) writer.number(number)
    for (const text of [...data, key]) writer.text(text)
  },
  read: (reader) => ({
    id: reader.number(),
    at: reader.number(),
    data: reader.list(() => reader.text()),
    key: reader.text(),
  }),
  orderOf: ({ id }) => id,
  idOf: () => 0,
  startedAtOf: ({ at }) => at - 5,
  endedAtOf: ({ at }) => at,
  erasure: {
    subjectOf: ({ key }) => key,
    locate: (key) => ({ name: 'toy', key }),
    erase: (item) => ({ ...item, data: [] }),
  },
}
export const startMs = 1_800_000_000_000
export const statusOf = ({ id }: Item): string => (id % 100 === 0 ? 'failed' : 'fine')
export const layout: TableLayout<Item> = {
  usualStatus: 'fine',
  views: { settee_toys: { id: 'order', toy_key: 'key', input: 'input', ended_at: 'endedAt' } },
  rowOf: (item) => ({
    name: 'toy',
    key: item.key,
    application: '',
    status: statusOf(item),
    facts: [],
    children: [],
    input: toViewJson(item.data[0]),
  }),
  sizeOf: () => 100,
  orderAt: (at) => at - startMs,
  abridge: (item) => ({ ...item, data: [] }),
}

export const itemOf = (id: number): Item => ({
  id,
  at: startMs + id,
  key: `k-${id}`,
  data: [`secret-${id}`],
})
export const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i)
