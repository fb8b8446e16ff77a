/**
 * Leaders create, extend, overwrite, read and remove files in a failing database, and go on after
 * they were replaced. Each read must return what the file had at some instant of that read. In the
 * end, a new leader must find every file whole, and leave no block of another file.
 */
import { readFully, writeFully, type JournalFile } from '@settee/journal/internal'
import { isSetteeError } from '@settee/kit'
import { SeededWorld, type SeedResult } from '@settee/sim/seeded-world'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { blockBytes } from '../../src/database/blocks.ts'
import { databaseDir, DatabaseFiles } from '../../src/database/database-files.ts'
import { FileMachine, type FileCommand } from '../../src/database/file-machine.ts'
import { Database, faults, notLeader, type World } from './database.ts'

interface Leader {
  readonly machine: FileMachine
  readonly files: DatabaseFiles
  /** The contents that each file has had for this leader, by id, the newest last. */
  readonly versions: Map<number, Buffer[]>
  /** The content of the file that it is creating. */
  created: Buffer
}

const fileBytes = 4 * blockBytes + 100
const replacedShare = 0.05
const names = ['a', 'b']

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new SeededWorld(seed, 'mq-database', faults, 4000)
  const cluster = new Cluster(world)
  world.spawn(cluster.run())
  return world.run(() => cluster.goal)
}

class Cluster {
  goal = 'a new leader reads all files'
  readonly #world: World
  readonly #database: Database
  /** Gets the encoded records. Each leader starts from its snapshot. */
  readonly #follower = new FileMachine()
  #index = 0
  #leader: Leader | undefined

  constructor(world: World) {
    this.#world = world
    this.#database = new Database(world)
  }

  async run(): Promise<void> {
    const world = this.#world
    const loops: Promise<void>[] = []
    for (; !world.isCalm; await world.pause(200)) {
      if (this.#leader !== undefined && !world.strikes('takeovers', 0.3)) continue
      const leader = this.#elect()
      loops.push(
        this.#repeat(() => this.#change(leader)),
        this.#repeat(() => this.#read(leader)),
      )
      for (const loop of loops.slice(-2)) world.spawn(loop)
    }
    await Promise.all(loops)
    // The last late commits arrive.
    await new Promise<void>((resolve) => void world.queue.after(5000, resolve))
    const { machine, files, versions } = this.#elect()
    for (const { id, name } of machine.files.values()) {
      const bytes = Buffer.alloc(fileBytes)
      await readFully(await files.open(pathOf(name)), bytes, 0)
      world.check(bytes.equals(versions.get(id)!.at(-1)!), 'a file has all its writes', name)
    }
    this.goal = 'the blocks of removed files are deleted'
    while (this.#database.rows.values().some(({ file }) => !machine.has(file)))
      await world.pause(1000)
    this.goal = ''
  }

  #elect(): Leader {
    const { chance, queue } = this.#world
    const database = this.#database
    const replaced = this.#leader?.files.attempts
    queue.after(chance.between(0, 3000), () => replaced?.end(notLeader()))
    const epoch = ++database.epoch
    const machine = new FileMachine()
    machine.restore(this.#follower.snapshot())
    const files = new DatabaseFiles({
      machine,
      blocks: database.connect(epoch),
      clock: {
        now: () => queue.nowMs,
        monotonic: () => queue.nowMs,
        after: (ms, run) => queue.after(ms, run),
      },
      random: chance.random,
      propose: (command) => database.commitBatch(epoch, () => this.#apply(leader, command)),
      confirm: () => database.commitBatch(epoch),
      mergeBytes: chance.pick([1, blockBytes]),
      maxUnmergedBytes: 3 * blockBytes,
      maxCachedBlocks: chance.pick([0, 2, 16]),
    })
    const known = Array.from(
      this.#leader?.versions ?? [],
      ([id, all]) => [id, all.slice(-1)] as const,
    )
    const leader: Leader = { machine, files, versions: new Map(known), created: Buffer.of() }
    return (this.#leader = leader)
  }

  #apply({ machine, versions, created }: Leader, command: FileCommand): void {
    const writer = new ByteWriter()
    machine.encode(command, writer)
    machine.apply(command, ++this.#index)
    this.#follower.apply(this.#follower.decode(new ByteReader(writer.bytes())), this.#index)
    this.#world.count(command.kind)
    this.#world.check(machine.unmergedBytes < 6 * blockBytes, 'recent writes are limited', 'memory')
    if (command.kind === 'added') versions.set(command.id, [created])
    if (command.kind !== 'written') return
    const content = Buffer.from(versions.get(command.id)!.at(-1)!)
    content.set(command.bytes, command.at)
    versions.get(command.id)!.push(content)
  }

  /** Ends when the faults end, or the leader learns that it was replaced. */
  async #repeat(work: () => Promise<void>): Promise<void> {
    for (; !this.#world.isCalm; await this.#world.pause(40)) {
      try {
        await work()
      } catch (error) {
        if (isSetteeError(error, 'SETTEE_JOURNAL_NOT_LEADER')) return
        if (!isSetteeError(error, 'SETTEE_JOURNAL_TABLE_AWAY')) throw error
      }
    }
  }

  async #change(leader: Leader): Promise<void> {
    const { chance } = this.#world
    const { files, machine, versions } = leader
    const name = chance.pick(names)
    const stored = machine.files.get(name)
    if (stored === undefined || chance.happens(replacedShare)) {
      const file = await files.create(pathOf(`${name}.tmp`))
      await writeFully(file, (leader.created = Buffer.alloc(fileBytes)), 0)
      await this.#write(file, leader.created, 0)
      await files.rename(pathOf(`${name}.tmp`), pathOf(name))
    } else if (chance.happens(0.05)) {
      await files.remove(pathOf(name))
    } else {
      const file = await files.open(pathOf(name))
      const expected = Buffer.from(versions.get(stored.id)!.at(-1)!)
      await this.#write(
        file,
        expected,
        chance.happens(0.6) ? stored.writtenBytes : this.#pickOffset(),
      )
      await file.close()
      this.#world.check(
        expected.equals(versions.get(stored.id)!.at(-1)!),
        'a write is recorded',
        name,
      )
    }
  }

  /** Writes the same bytes to the file and to `expected`. */
  #write(file: JournalFile, expected: Buffer, at: number): Promise<void> {
    const { chance } = this.#world
    const bytes = expected.subarray(at, at + chance.pick([16, 3000, blockBytes, blockBytes + 7]))
    return writeFully(file, bytes.fill(chance.happens(0.2) ? 0 : `${chance.random.u32()},`), at)
  }

  async #read({ files, machine, versions }: Leader): Promise<void> {
    const name = this.#world.chance.pick(names)
    const contents = versions.get(machine.files.get(name)?.id ?? -1)
    if (contents === undefined) return
    const file = await files.open(pathOf(name))
    const [first, at] = [contents.length - 1, this.#pickOffset()]
    const bytes = Buffer.alloc(2 * blockBytes, 1)
    const count = await file.read(bytes, at).finally(() => file.close())
    const isRead = (content: Buffer) => bytes.compare(content, at, at + count, 0, count) === 0
    // A replaced leader may also see what its successors have overwritten.
    const isReplaced = machine !== this.#leader!.machine
    const isValid = isReplaced ? !bytes.includes(0xff) : contents.slice(first).some(isRead)
    this.#world.check(count > 0 && isValid, 'a read returns what was written', name)
  }

  #pickOffset(): number {
    const { chance } = this.#world
    const offset = chance.random.u32() % fileBytes
    return chance.happens(0.3) ? offset - (offset % blockBytes) : offset
  }
}

function pathOf(name: string): string {
  return `${databaseDir}/${name}`
}
