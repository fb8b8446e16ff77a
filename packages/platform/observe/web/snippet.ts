/** The example that the empty list of traces shows. */
export const traceSnippet: string = `import { createApp, schedule } from 'settee'

await createApp({ name: 'reports' })
  .use(schedule('greet', { cron: '* * * * * *' }, () => console.log('Hello')))
  .run()`
