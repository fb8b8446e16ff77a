/** The example that the empty list of applications shows. */
export const applicationSnippet: string = `import { createApp } from 'settee'

await createApp({ name: 'stock', version: '1.4.0' }).run()`
