/** The example that the empty service list shows. */
export const serviceSnippet: string = `import { createApp, defineContract, method, serve } from 'settee'

const greeter = defineContract('demo.Greeter', {
  hello: method<string, string>(),
})

await createApp({ name: 'greeter' })
  .use(serve(greeter, { hello: (name) => \`Hello, \${name}\` }))
  .run()`
