/**
 * A session server whose pushes the test chooses, with the HTTP port that lists it. The interop
 * suite has the real SOFARegistry.
 */
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import { BoltPeer, frameLength, type BoltFrame } from '@settee/bolt/internal'
import { systemClock as clock } from '@settee/kit'
import {
  callSofa,
  createSofaAnswer,
  readSofaMessage,
  sofaMessageNameOf,
  type SofaMessages,
  type SofaRegister,
} from '@settee/registry/internal/sofa-messages'
import { Connection, TimerWheel } from '@settee/wire/internal'

export async function startSofaSession(t: TestContext) {
  const registers: (SofaRegister & { readonly name: string; readonly peer: BoltPeer })[] = []
  const state = { isDown: false, isSilent: false, response: { success: true, refused: false } }
  const onRequest = (frame: BoltFrame, peer: BoltPeer): void => {
    const name = sofaMessageNameOf(frame) as 'PublisherRegister' | 'SubscriberRegister'
    const register = readSofaMessage(name, frame)
    registers.push({ ...register, name, peer })
    const response = { ...state.response, version: register.version, message: 'no data server' }
    if (!state.isSilent) peer.answer(createSofaAnswer(frame, 'RegisterResponse', response))
  }
  const sockets = new Set<Socket>()
  const wheel = new TimerWheel({ clock })
  const bolt = createServer((socket) => {
    if (state.isDown) return void socket.destroy()
    sockets.add(socket)
    new Connection(
      socket,
      frameLength,
      (connection) => new BoltPeer({ connection, clock, wheel, onRequest }),
      {},
    )
  }).listen(0, '127.0.0.1')
  const addressOf = (server: typeof bolt) => `127.0.0.1:${(server.address() as AddressInfo).port}`
  const http = createHttpServer((_, response) => response.end(addressOf(bolt))).listen(
    0,
    '127.0.0.1',
  )
  await Promise.all([once(bolt, 'listening'), once(http, 'listening')])
  const disconnect = (): void => {
    registers.length = 0
    for (const socket of sockets) socket.destroy()
  }
  t.after(() => {
    disconnect()
    bolt.close()
    http.close()
  })
  return {
    url: `sofa://${addressOf(http)}`,
    registers,
    state,
    disconnect,
    /** Pushes to the latest subscriber of the dataId that ends with `suffix`. */
    async push(
      suffix: string,
      version: bigint,
      urls: string[],
      more?: Partial<SofaMessages['ReceivedData']>,
    ) {
      const { peer, registId, dataId } = registers.findLast(
        (one) => one.name === 'SubscriberRegister' && one.dataId.endsWith(suffix),
      )!
      const data = { DEFAULT_ZONE: urls.map((url) => ({ data: url })) }
      const message = { dataId, subscriberRegistIds: [registId], segment: 'dc', version, data }
      await callSofa(peer, 'ReceivedData', { ...message, ...more }, 20_000)
    },
  }
}
