/** The example code that the empty list shows. It is a complete program. */
export const jobSnippet: string = `import { createApp, schedule } from 'settee'

const nightly = { cron: '0 2 * * *', timeZone: 'Asia/Shanghai' }
const settle = schedule('settle', nightly, () => console.log('settling'))
await createApp({ name: 'billing' }).use(settle).run()`
