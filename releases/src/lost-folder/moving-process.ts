/**
 * A node with the flags of `settee server`. It moves one message into the database and back, and
 * kills itself when a third move has copied everything.
 */
import { createControlPlane } from '@settee/server'
import { createApp, producer, topic } from 'settee'
import { DatabaseFiles } from '../../../packages/work/mq/test/support/stored-formats.ts'
import { createOperatorApi } from '../processes.ts'
import { addressOf } from '../protocols/server.ts'
import { moveMessages } from './node.ts'

// Stack traces would put paths of this machine into the stored errors.
Error.stackTraceLimit = 0
process.once('disconnect', () => process.exit(1))
const node = await createControlPlane().start({ argv: process.argv.slice(2), env: {} })
const url = addressOf(node, 'http')
const api = createOperatorApi(url)
const app = await createApp({ name: 'shop' }).start({ argv: [`--url=${url}`, '--log.level=off'] })
await producer(app.context).send(topic<number>('paid'), 1)
await app.stop()
for (const to of ['database', 'folder']) await moveMessages(api, to)
DatabaseFiles.prototype.choose = async () => void process.kill(process.pid, 'SIGKILL')
await moveMessages(api, 'database')
