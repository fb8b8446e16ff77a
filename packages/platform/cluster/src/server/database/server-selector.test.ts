import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createManualClock, sleep } from '@settee/kit'
import { createJournal, createReader } from '../../../test/support/core/journal-reader.ts'
import { pass, type Tables } from '../../../test/support/core/tables.ts'
import type { JournalReader } from '../../core/primary.ts'
import { DatabaseFailure, type Problem } from './failure.ts'
import { ServerSelector, type ServerSession } from './server-selector.ts'

const timeoutMs = 5000

interface Server {
  readonly id: string
  readonly journal: Tables
  loginMs?: number
}

function createServer(id: string, batchCount: number, beat?: number): Server {
  return { id, journal: createJournal(batchCount, beat) }
}

class Fixture {
  /** What a login finds at each host. */
  hosts: (Server | Problem)[]
  /** The server that the open connections reach. */
  connected: Server | undefined
  loginCount = 0
  leftCount = 0
  /** How long the last call of `connect` has taken. */
  waitedMs = 0
  readonly sessions = new Set<ServerSession>()
  readonly clock = createManualClock()
  readonly selector: ServerSelector<ServerSession & { readonly server: Server }>

  constructor(...hosts: Fixture['hosts']) {
    const getReader = (): JournalReader => {
      if (this.connected === undefined) throw new DatabaseFailure('away', 'no connection is open')
      return createReader({ main: this.connected.journal })
    }
    this.hosts = hosts
    this.selector = new ServerSelector({
      clock: this.clock,
      hosts: hosts.map((_, index) => `db${index}`),
      open: (host) => this.#open(this.hosts[host]!),
      readerOf: ({ server }) => createReader({ main: server.journal }),
      currentReader: {
        listJournals: async () => getReader().listJournals(),
        readLease: async (journal, number) => getReader().readLease(journal, number),
      },
      onLeft: () => {
        this.leftCount++
        this.connected = undefined
      },
    })
  }

  /** Ends the open connections. */
  change(...hosts: Fixture['hosts']): this {
    this.hosts = hosts
    this.connected = undefined
    return this
  }

  /** Uses the journal as a node does. Returns the id of the server, or the problem. */
  async connect(): Promise<string> {
    const startedMs = this.clock.monotonic()
    let outcome: string | undefined
    void this.selector.connect().then(
      (session) => {
        const { server } = session
        this.connected = server
        this.selector.progress.set('main', server.journal.readLease(0))
        session.destroy()
        outcome = server.id
      },
      (failure: DatabaseFailure) => (outcome = failure.problem),
    )
    await pass(this.clock, 0)
    const isWaiting = () => outcome === undefined
    while (isWaiting()) await pass(this.clock, 20)
    this.waitedMs = this.clock.monotonic() - startedMs
    return outcome!
  }

  async #open(server: Server | Problem) {
    this.loginCount++
    if (server === 'silent') await sleep(timeoutMs, this.clock)
    if (typeof server === 'string') throw new DatabaseFailure(server, server)
    if (server.loginMs !== undefined) await sleep(server.loginMs, this.clock)
    const destroy = (): void => void this.sessions.delete(session)
    const session = { server, serverId: server.id, destroy }
    this.sessions.add(session)
    return session
  }
}

async function start(...hosts: Fixture['hosts']): Promise<Fixture> {
  const fixture = new Fixture(...hosts)
  await fixture.connect()
  return fixture
}

describe('with one primary', () => {
  it('opens further connections only to its host', async () => {
    const fixture = await start('standby', createServer('a', 5))
    assert.equal(await fixture.connect(), 'a')
    assert.equal(fixture.loginCount, 3)
  })

  it('waits only once for a silent first host', async () => {
    const fixture = await start('silent', createServer('a', 5))
    assert.equal(fixture.waitedMs, timeoutMs)
    assert.deepEqual([await fixture.connect(), fixture.waitedMs], ['a', 0])
    assert.equal(
      await fixture.change('silent', createServer('restarted', 5)).connect(),
      'restarted',
    )
    assert.ok(fixture.waitedMs < 300)
  })

  for (const problem of ['away', 'standby'] as const) {
    it(`tries a host that is ${problem} again while another one is silent`, async () => {
      const fixture = await start('silent', createServer('a', 5))
      fixture.change('silent', problem)
      fixture.clock.after(600, () => fixture.change('silent', createServer('b', 5)))
      assert.equal(await fixture.connect(), 'b')
      assert.ok(fixture.waitedMs < 1200, `${fixture.waitedMs} ms`)
      const { loginCount } = fixture
      await pass(fixture.clock, 600)
      assert.equal(fixture.loginCount, loginCount)
    })
  }

  it('does not wait for a current server that has become silent', async () => {
    const fixture = await start(createServer('a', 5), 'standby')
    fixture.selector.noteSilence()
    assert.equal(await fixture.change('silent', createServer('b', 5)).connect(), 'b')
    assert.ok(fixture.waitedMs < 300)
    assert.equal(fixture.leftCount, 1)
  })

  it('closes the session of a host that answers too late', async () => {
    const fixture = await start('silent', createServer('a', 5))
    fixture.change({ ...createServer('old', 3), loginMs: 400 }, createServer('b', 5))
    assert.equal(await fixture.connect(), 'b')
    await pass(fixture.clock, 400)
    assert.equal(fixture.sessions.size, 0)
  })

  it('takes two names of one server for one server', async () => {
    const server = createServer('a', 5)
    const fixture = await start(server, server)
    await fixture.selector.review()
    assert.equal(await fixture.change('away', server).connect(), 'a')
    assert.deepEqual([fixture.selector.conflict, fixture.leftCount], [undefined, 0])
    assert.equal(fixture.sessions.size, 0)
  })

  it('leaves it to the journal to report what a standby or a restore has lost', async () => {
    for (const hosts of [
      ['away', createServer('b', 3)],
      [createServer('b', 3), 'standby'],
    ] as const) {
      const fixture = await start(createServer('a', 5), 'standby')
      assert.equal(await fixture.change(...hosts).connect(), 'b')
    }
  })

  it('remembers that the former primary has become the standby at a switchover', async () => {
    const fixture = await start(createServer('a', 3), 'standby')
    await fixture.change('standby', createServer('b', 5)).connect()
    assert.equal(await fixture.change(createServer('c', 4), 'away').connect(), 'c')
  })

  it('names the most telling problem if all hosts fail', async () => {
    assert.equal(await new Fixture('standby', 'noConnections').connect(), 'noConnections')
    assert.equal(await new Fixture('denied', 'away').connect(), 'denied')
    assert.equal(await new Fixture('standby', 'standby').connect(), 'away')
  })
})

describe('with two primaries', () => {
  it('uses the one that has all confirmed writes, and reports the other while it runs', async () => {
    const fixture = await start(createServer('old', 3), createServer('new', 5))
    assert.equal(fixture.selector.serverId, 'new')
    assert.deepEqual(fixture.selector.conflict, {
      ...fixture.selector.conflict,
      hosts: ['db0', 'db1'],
      current: 'db1',
    })
    assert.equal(fixture.sessions.size, 0)
    fixture.hosts[0] = 'standby'
    await fixture.selector.review()
    assert.equal(fixture.selector.conflict, undefined)
  })

  it('uses the one on which a loss was accepted', async () => {
    const accepted = createServer('accepted', 3)
    accepted.journal.write(0, { history: 1 })
    const fixture = await start(createServer('old', 9), 'away')
    fixture.hosts[1] = accepted
    await fixture.selector.review()
    assert.deepEqual([fixture.selector.serverId, fixture.leftCount], ['accepted', 1])
  })

  it('refuses equal journals until one server remains', async () => {
    const fixture = new Fixture(createServer('a', 5), createServer('b', 5))
    assert.equal(await fixture.connect(), 'twoPrimaries')
    assert.equal(fixture.selector.conflict!.current, undefined)
    assert.equal(fixture.sessions.size, 0)
    fixture.hosts[0] = 'away'
    assert.deepEqual([await fixture.connect(), fixture.selector.conflict], ['b', undefined])
  })

  it('stays with its server beside a writable replica, and moves when that is alone', async () => {
    const fixture = await start('away', createServer('source', 5))
    for (const batchCount of [3, 5]) {
      fixture.hosts[0] = createServer('replica', batchCount)
      await fixture.selector.review()
      assert.deepEqual([fixture.selector.conflict!.current, fixture.leftCount], ['db1', 0])
    }
    assert.equal(await fixture.change(createServer('replica', 5), 'away').connect(), 'replica')
  })

  it('leaves its server when a review finds that the journals have diverged', async () => {
    const fixture = await start(createServer('a', 9), 'standby')
    fixture.hosts[1] = createServer('b', 5, 20)
    await fixture.selector.review()
    assert.deepEqual([fixture.selector.serverId, fixture.leftCount], [undefined, 1])
    assert.equal(await fixture.connect(), 'twoPrimaries')
  })

  it('does not let a slow review choose one of two servers that were refused', async () => {
    const fixture = await start(createServer('a', 5), 'standby')
    fixture.hosts[1] = { ...createServer('b', 5), loginMs: 100 }
    const review = fixture.selector.review()
    fixture.change(createServer('restarted', 5), createServer('b', 5))
    assert.equal(await fixture.connect(), 'twoPrimaries')
    await pass(fixture.clock, 100)
    await review
    assert.equal(fixture.selector.serverId, undefined)
    assert.deepEqual(fixture.selector.conflict!.hosts, ['db0', 'db1'])
    assert.equal(fixture.sessions.size, 0)
  })

  it('does not leave a server that is only out of connections', async () => {
    const fixture = await start(createServer('a', 5), 'standby')
    assert.equal(
      await fixture.change('noConnections', createServer('b', 5)).connect(),
      'noConnections',
    )
    assert.equal(fixture.selector.serverId, 'a')
  })

  it('refuses the old one behind the name of the current one, and remembers it for a while', async () => {
    const fixture = await start(createServer('new', 5))
    fixture.hosts[0] = createServer('old', 3)
    assert.equal(await fixture.connect(), 'twoPrimaries')
    assert.deepEqual(
      [fixture.selector.serverId, fixture.selector.conflict!.current],
      ['new', 'db0'],
    )
    assert.equal(await fixture.change(createServer('old', 3)).connect(), 'away')
    fixture.clock.advance(30_000)
    assert.equal(fixture.selector.conflict, undefined)
  })
})

describe('while the current primary restarts', () => {
  it('refuses the former primary, until that has been a standby', async () => {
    const fixture = await start(createServer('a', 3), 'standby')
    await fixture.change('away', createServer('b', 5)).connect()
    assert.equal(await fixture.change(createServer('old', 3), 'away').connect(), 'away')
    assert.equal(await fixture.change('standby', 'away').connect(), 'away')
    assert.equal(await fixture.change(createServer('promoted', 4), 'away').connect(), 'promoted')
  })

  it('refuses an old primary that the process has never seen', async () => {
    const fixture = await start('away', createServer('new', 5))
    assert.equal(await fixture.change(createServer('old', 3), 'away').connect(), 'away')
    assert.equal(await fixture.change(createServer('old', 3), createServer('b', 5)).connect(), 'b')
  })

  it('refuses the server that it has used before under the same name', async () => {
    const fixture = await start(createServer('old', 3))
    await fixture.change(createServer('new', 5)).connect()
    assert.equal(await fixture.change(createServer('old', 3)).connect(), 'away')
  })

  it('refuses a host that was a standby before it went away', async () => {
    for (const isReviewed of [true, false]) {
      const fixture = await start('standby', createServer('a', 5))
      fixture.change('away', createServer('b', 5))
      await (isReviewed ? fixture.selector.review() : fixture.connect())
      assert.equal(await fixture.change(createServer('old', 3), 'away').connect(), 'away')
    }
  })

  it('refuses the newer of two old primaries', async () => {
    const fixture = await start('away', 'away', createServer('new', 9))
    fixture.change(createServer('older', 3), createServer('old', 5), 'away')
    assert.equal(await fixture.connect(), 'away')
  })
})

it('a doubt names the hosts that may have the current primary', async () => {
  const server = createServer('a', 9)
  for (const [other, doubt] of [
    ['standby', undefined],
    ['away', 'db0 is used, and db1 cannot be checked'],
    [createServer('b', 2), 'db0 is used, but db1 accepts writes too'],
  ] as const) {
    const fixture = new Fixture(server, other)
    assert.equal(await fixture.connect(), 'a')
    assert.equal(fixture.selector.doubt, doubt)
  }
})

it('a refused login names its host, and no standby', async () => {
  const { selector, clock } = new Fixture('noConnections', 'standby')
  const refused = assert.rejects(selector.connect(), { message: /^db0: [^;]*$/ })
  await pass(clock, 100)
  await refused
})
