// The child of relaunch.js. If its parent is killed it dies too, so that no server stays behind.
import { Socket } from 'node:net'

const parent = new Socket({ fd: 3, readable: true, writable: false })
parent.on('error', () => {})
parent.on('close', () => process.kill(process.pid, 'SIGKILL'))
parent.resume().unref()

await import('./settee.js')
