/** The example that the empty list of workflows shows. */
export const workflowSnippet: string = `import { createApp, defineWorkflow, orchestrate } from 'settee'

const welcome = defineWorkflow('welcome', async (flow, name: string) => {
  await flow.step('greet', () => console.log('Hello', name))
})

await createApp({ name: 'accounts' }).use(orchestrate(welcome)).run()`
