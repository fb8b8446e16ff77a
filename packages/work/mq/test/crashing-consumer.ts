/** A consumer whose only attempt kills its process. The argument is the control plane's URL. */
import { createApp } from '@settee/boot'
import { consume, queueSettings, topic } from '../src/index.ts'

const crash = (): void => void process.kill(process.pid, 'SIGKILL')
await createApp({ name: 'mail' })
  .use([queueSettings, consume(topic('orders'), crash, { maxAttempts: 1, onFailure() {} })])
  .start({ argv: ['--url', process.argv[2]!] })
