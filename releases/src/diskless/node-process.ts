/**
 * The node of the writer, with the flags of `settee server`. It saves a snapshot of the queue for
 * each message from its parent, because no command does that.
 */
import { brokerOf } from '@settee/mq/internal/module'
import { createControlPlane } from '@settee/server'
import { addressOf } from '../protocols/server.ts'

// Stack traces would put paths of this machine into the stored errors.
Error.stackTraceLimit = 0
process.once('disconnect', () => process.exit(1))
const node = await createControlPlane().start({ argv: process.argv.slice(2), env: process.env })
process.on('message', () => {
  void brokerOf(node.context)
    .store.saveSnapshot()
    .then(() => process.send!('saved'))
})
process.send!({ url: addressOf(node, 'http'), remotingAddress: addressOf(node, 'remoting') })
