/** Saga as a part of the control plane. */
import { defineModule, type Module } from '@settee/boot'
import { sagaApi } from './api.ts'

/** How many names are remembered. */
const maxNames = 10_000

/** Greets, and remembers whom. */
export const saga: Module = defineModule({
  name: 'saga',
  summary: 'Greets, and remembers whom.',
  settings: { word: { type: 'string', default: 'Hello', summary: 'How it greets.' } },
  api: sagaApi,
  create({ replicate }, { word }) {
    const counts = new Map<string, number>()
    const replica = replicate<string, number>({
      encode: (name, writer) => void writer.utf8(name),
      decode: (reader) => reader.utf8(reader.remaining),
      apply(name) {
        const count = (counts.get(name) ?? 0) + 1
        counts.set(name, count)
        if (counts.size > maxNames) counts.delete(counts.keys().next().value!)
        return count
      },
      snapshot: () => Buffer.from(JSON.stringify([...counts])),
      restore(bytes) {
        const saved = JSON.parse(Buffer.from(bytes).toString()) as [string, number][]
        counts.clear()
        for (const [name, count] of saved) counts.set(name, count)
      },
    })
    return {
      get version() {
        return replica.stats().appliedIndex
      },
      handlers: {
        greetings: () => [...counts].map(([name, count]) => ({ name, count })),
        async greet({ name }, { describe }) {
          const count = await replica.proposeAsync(name)
          describe({ before: `${count - 1}`, after: `${count}` })
          return `${word}, ${name}`
        },
      },
    }
  },
})
