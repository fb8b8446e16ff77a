/**
 * The server of job-floor.ts, with its log in the folder given as the argument. It flushes in the
 * cheapest way: on the main thread, into a file that was written before.
 */
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createGroupCommit, FloorLog } from './floor-log.ts'
import { reportReady } from './harness.ts'
import { exchangeMessages, type Kind, type Send } from './job-floor.ts'

const record = Buffer.alloc(512, 1)
const whenDurable = createGroupCommit<() => void>({
  log: new FloorLog(join(process.argv[2]!, 'log'), {
    flush: 'fdatasync',
    waitsIn: 'event loop',
    preallocate: { sizeBytes: 2 ** 22, writeBytes: 4096 },
  }),
  takeBytes: () => record,
  onDurable: (then) => then(),
})

let openCount = 0
let sendToWorker: Send
const lingeringReports: Send[] = []
const lingerTimer = setTimeout(flushReports, 50)

function receive(kind: Kind, send: Send): void {
  if (kind === 'poll') sendToWorker = send
  else if (kind === 'save') whenDurable(() => send('saved'))
  else if (kind === 'enqueue') {
    flushReports()
    whenDurable(() => {
      openCount++
      send('stored')
      sendToWorker('start')
    })
  } else if (kind === 'report') {
    lingeringReports.push(send)
    lingerTimer.refresh()
  }
}

function flushReports(): void {
  for (const send of lingeringReports.splice(0)) {
    whenDurable(() => {
      openCount--
      send('ended')
    })
  }
}

const server = createServer((socket) => exchangeMessages(socket, receive))
server.listen(0, '127.0.0.1', () => {
  const { port } = server.address() as AddressInfo
  reportReady({ port, pid: process.pid }, { openCount: () => openCount })
})
