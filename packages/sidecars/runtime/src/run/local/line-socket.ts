/** Unix sockets that carry lines of text between the processes of one user. */
import { connect, type Socket } from 'node:net'
import { createInterface } from 'node:readline'

export class LineSocket {
  readonly closed: Promise<void>
  readonly socket: Socket
  readonly #lines: AsyncIterator<string, undefined>

  constructor(socket: Socket) {
    this.socket = socket.on('error', () => {})
    const reader = createInterface({ input: socket })
    this.#lines = reader[Symbol.asyncIterator]()
    this.closed = new Promise((resolve) => socket.on('close', () => resolve(reader.close())))
  }

  /** Resolves with undefined when the connection has ended. */
  read(): Promise<string | undefined> {
    return this.#lines.next().then(
      ({ value }) => value,
      () => undefined,
    )
  }

  write(line: string): void {
    this.socket.write(`${line.replaceAll('\n', ' ')}\n`)
  }
}

/** Resolves with undefined if no process listens at `path`. */
export function connectLines(path: string): Promise<LineSocket | undefined> {
  return new Promise((resolve) => {
    const socket: Socket = connect(path, () => resolve(new LineSocket(socket)))
    socket.on('error', () => resolve(undefined))
  })
}
