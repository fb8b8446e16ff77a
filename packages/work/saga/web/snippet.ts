/** The example that the empty list of sagas shows. */
export const sagaSnippet: string = `import { createApp, defineSaga, orchestrate } from 'settee'

const deliver = defineSaga<string>('deliver').step('pack', {
  run: ({ input }) => console.log('Packing', input),
  compensate: ({ input }) => console.log('Unpacking', input),
})

await createApp({ name: 'shipping' }).use(orchestrate(deliver)).run()`
