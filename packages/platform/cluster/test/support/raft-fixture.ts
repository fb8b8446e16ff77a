/** Journals on three real Raft members. Each node of a test gets the next member in turn. */
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { Secret, systemClock, type Logger } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { Admission } from '@settee/wire/internal'
import type { RaftEngine } from '../../src/server/raft/raft-engine.ts'
import { RaftMember } from '../../src/server/raft/raft-member.ts'
import type { ClusterSettings } from '../../src/settings.ts'
import { JournalFixture, quiet } from './fixture.ts'

const names = ['a', 'b', 'c']
const { signal } = new AbortController()

export class RaftFixture extends JournalFixture<RaftEngine> {
  readonly members = new Map<string, RaftMember>()
  readonly #dir = createTemporaryFolder(this)
  #turn = 0

  static async create(): Promise<RaftFixture> {
    const entries: string[] = []
    for (const name of names) entries.push(`${name}=127.0.0.1:${await freePort()}`)
    const fixture = new RaftFixture(`raft://${entries.join(',')}`)
    fixture.defer(async () => {
      await Promise.all([...fixture.members.values()].map((member) => member.close()))
    })
    await Promise.all(names.map((name) => fixture.startMember(name)))
    return fixture
  }

  async startMember(name: string, url = this.url, log: Logger = quiet): Promise<void> {
    const ctx = {
      dataDir: join(this.#dir, name),
      log,
      clock: systemClock,
      token: new Secret(''),
      admission: new Admission(),
    }
    const settings = { name, host: '127.0.0.1', advertise: '', lease: 500 } as ClusterSettings
    const member = new RaftMember(ctx, url, settings)
    this.members.set(name, member)
    await member.openEngine(signal)
  }

  /** Here, `url` is the name of a member. */
  override open(url: string): Promise<RaftEngine> {
    return this.members.get(url)!.openEngine(signal)
  }

  override engine(name?: string): Promise<RaftEngine> {
    return super.engine(this.#choose(name))
  }

  override node(options: Parameters<JournalFixture['node']>[0] = {}) {
    return super.node({ ...options, url: this.#choose(options.url) })
  }

  #choose(name = ''): string {
    return names.includes(name) ? name : names[this.#turn++ % names.length]!
  }
}
