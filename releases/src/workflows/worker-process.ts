/**
 * A worker whose workflows use nothing that 0.3.0 lacks. Arguments: the URL of the control plane,
 * and the id of a workflow `plain` to start.
 */
import { createApp, defineWorkflow, orchestrate, workflowEvent, workflows } from 'settee'

const [url, id] = process.argv.slice(2) as [string, string]
const go = workflowEvent('go')
const plain = defineWorkflow('plain', async (flow) => {
  const first = await flow.step('first', () => 'old')
  await flow.waitFor(go)
  return [first, await flow.step('second', () => 'old')]
})
const till = defineWorkflow('till', (flow) => flow.waitFor(go))
const app = await createApp({ name: 'shop' })
  .use([orchestrate(plain), orchestrate(till)])
  .start({ argv: [`--url=${url}`, '--log.level=off'] })
process.once('SIGTERM', () => void app.stop().then(() => process.exit(0)))
await workflows(app.context).start(plain, undefined, { id })
console.log('ready')
