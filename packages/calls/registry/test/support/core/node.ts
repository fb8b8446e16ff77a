/** The pure core of one node, for tests. Providers use their names as addresses. */
import { parsePublisherRegister } from '../../../src/protocol/messages.ts'
import { defaultProtection, type ProtectionSettings } from '../../../src/core/losses.ts'
import { Presence } from '../../../src/core/presence.ts'
import { Registry, type Session } from '../../../src/core/registry.ts'

export class TestNode {
  readonly registry: Registry = new Registry()
  readonly presence: Presence

  constructor(id?: string, protection: Partial<ProtectionSettings> = {}) {
    this.presence = new Presence(this.registry, () => ({ ...defaultProtection, ...protection }), id)
  }

  /** The sorted list, with a question mark after each protected endpoint. */
  get list(): string {
    return [...this.registry.data.values()]
      .flatMap(({ publishers }) => [...publishers.values()])
      .map(({ register, isKept }) => register.dataList[0]!.data + (isKept ? '?' : ''))
      .toSorted()
      .join(' ')
  }

  /** Uses a new connection. */
  register(registId: string, version = 1, data: string = registId): Session {
    return this.#log({ registId, version, dataList: [{ data }] })
  }

  unregister(registId: string, version = 2, session?: Session): void {
    this.#log({ registId, version, eventType: 'UNREGISTER' }, session)
  }

  lose(...sessions: readonly Session[]): void {
    for (const session of sessions) this.presence.stepDisconnect(session, 1)
  }

  tick(count = 1): void {
    for (let i = 0; i < count; i++) this.presence.stepTick(1)
  }

  receive({ presence }: TestNode): void {
    this.presence.stepTake(presence.nodeStates.differencesTo(this.presence.nodeStates.digest), 1)
  }

  #log(fields: object, session = this.registry.stepConnect('provider')): Session {
    this.presence.stepPublish(session, parsePublisherRegister({ dataId: 'shop', ...fields }), 1)
    return session
  }
}
