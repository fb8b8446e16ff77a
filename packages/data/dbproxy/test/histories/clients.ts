/** The operations that the clients of a seed draw from. */
import { isSetteeError, messageOf, type Random } from '@settee/kit'
import { isRefusal } from '../support/child.ts'
import { check, owners, type History, type View, type Write } from './history.ts'
import type { Client, Rows } from './site.ts'

export interface Actor {
  readonly kind: 'postgres' | 'mysql'
  readonly client: Client
  readonly random: Random
  readonly history: History
}

type Operation = (actor: Actor) => Promise<void>

const entriesSql = 'SELECT owner, transfer, amount FROM entry'
const sums = [
  'SELECT sum(money) FROM account',
  'SELECT sum(a.money) FROM account a JOIN account b ON a.owner + 0 = b.owner + 0',
]
const pick = <Item>(random: Random, items: readonly Item[]): Item =>
  items[random.below(items.length)]!
const numbersOf = (rows: Rows) => rows.map((row) => row.map(Number)) as never[]
const newWrite = (id: number): Write => ({
  id,
  outcome: 'refused',
  committingAt: Infinity,
  endedAt: Infinity,
})

async function begin({ kind, client }: Actor, level: string): Promise<void> {
  if (kind === 'mysql') await client.query(`SET TRANSACTION ISOLATION LEVEL ${level}`)
  await client.query(kind === 'mysql' ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${level}`)
}

export function isDuplicate(error: unknown): boolean {
  const { code, errno } = error as { code?: string; errno?: number }
  return code === '23505' || errno === 1062
}

/** Whether a statement that commits is known to have had no effect. */
function hasFailed(error: unknown, isAutocommit: boolean): boolean {
  if (isSetteeError(error)) return /ROLLED_BACK|REFUSED|MOVING/.test(error.code)
  // A server that is killed or shuts down may have committed a statement of its own.
  const isLost = /lost|terminat|closed|shutdown/i.test(messageOf(error))
  return isDuplicate(error) || (isRefusal(error) && !(isLost && isAutocommit))
}

async function commit({ client }: Actor, write: Write, sql = 'COMMIT'): Promise<void> {
  write.committingAt = performance.now()
  try {
    await client.query(sql)
    write.outcome = 'acknowledged'
  } catch (error) {
    write.outcome = hasFailed(error, sql !== 'COMMIT') ? 'refused' : 'unknown'
    throw error
  } finally {
    write.endedAt = performance.now()
  }
}

/** Then reads one of the accounts alone, where nothing but the end of COMMIT protects the read. */
const transfer: Operation = async (actor) => {
  const { kind, client, random, history } = actor
  const from = pick(random, owners)
  const to = pick(
    random,
    owners.filter((owner) => owner !== from),
  )
  const amount = 1 + random.below(50)
  const unordered = [[from, -amount] as const, [to, amount] as const]
  // A few transfers can deadlock.
  const legs =
    random.below(40) === 0 ? unordered : unordered.toSorted(([one], [other]) => one - other)
  const write = { ...newWrite(history.transfers.length), legs }
  history.transfers.push(write)
  const level = pick(random, ['READ COMMITTED', 'READ COMMITTED', 'REPEATABLE READ'])
  await begin(actor, level)
  for (const [owner, change] of legs) {
    // PostgreSQL's REPEATABLE READ must prevent a lost update by itself.
    const lock = kind === 'postgres' && level === 'REPEATABLE READ' ? '' : ' FOR UPDATE'
    const [[money]] = (await client.query(
      `SELECT money FROM account WHERE owner = ${owner}${lock}`,
    )) as [[string]]
    await client.query(
      `UPDATE account SET money = ${Number(money) + change} WHERE owner = ${owner}`,
    )
  }
  await client.query(
    `INSERT INTO entry VALUES ${legs.map(([owner, change]) => `(${owner}, ${write.id}, ${change})`).join()}`,
  )
  await commit(actor, write)
  await readOneAccount(actor, pick(random, legs)[0])
}

async function record(
  { history }: Actor,
  description: string,
  read: () => Promise<Partial<View>>,
): Promise<void> {
  const beganAt = performance.now()
  const seen = await read()
  history.views.push({
    description,
    beganAt,
    endedAt: performance.now(),
    owners: [],
    entries: [],
    totals: [],
    ...seen,
  })
}

function readOneAccount(actor: Actor, owner = pick(actor.random, owners)): Promise<void> {
  return record(actor, `a read of account ${owner}`, async () => ({
    owners: [owner],
    entries: numbersOf(await actor.client.query(`${entriesSql} WHERE owner = ${owner}`)),
  }))
}

async function readStatements(actor: Actor, where: string): Promise<void> {
  const { client, random } = actor
  await record(actor, `a sum ${where}`, async () => ({
    totals: numbersOf(await client.query(pick(random, sums))).flat(),
  }))
  await record(actor, `a list ${where}`, async () => ({
    owners,
    entries: numbersOf(await client.query(entriesSql + pick(random, ['', ' ORDER BY transfer']))),
  }))
}

const readCommitted: Operation = async (actor) => {
  const { client, random } = actor
  await begin(actor, 'READ COMMITTED')
  const owner = pick(random, owners)
  const first = [
    'SELECT 1',
    `SELECT money FROM account WHERE owner = ${owner}`,
    `INSERT INTO payment VALUES (${owner}, ${-1 - random.below(1e9)}, NULL)`,
  ]
  await client.query(pick(random, first))
  await readStatements(actor, 'in READ COMMITTED')
  await client.query('ROLLBACK')
}

const repeatableRead: Operation = (actor) =>
  record(actor, 'a REPEATABLE READ transaction', async () => {
    const { client, random } = actor
    await begin(actor, 'REPEATABLE READ')
    const halves = ['owner < 100', 'owner >= 100'].toSorted(() => random.float() - 0.5)
    const entries = []
    for (const half of halves)
      entries.push(...numbersOf(await client.query(`${entriesSql} WHERE ${half}`)))
    const totals = numbersOf(await client.query(pick(random, sums))).flat()
    const balances = numbersOf(await client.query('SELECT owner, money FROM account'))
    await client.query('COMMIT')
    return { owners, entries, totals, balances }
  })

/** Clients race for the newest references, which differ only in their case. */
const pay: Operation = async (actor) => {
  const { random, history } = actor
  const id = history.payments.length
  const reference = `${pick(random, ['pay', 'PAY'])}-${Math.floor(id / 3)}`
  const payment = { ...newWrite(id), reference, isDuplicate: false }
  history.payments.push(payment)
  const insert = `INSERT INTO payment VALUES (${pick(random, owners)}, ${id}, '${reference}')`
  try {
    if (random.below(2) === 0) return await commit(actor, payment, insert)
    await begin(actor, pick(random, ['READ COMMITTED', 'REPEATABLE READ']))
    await actor.client.query(insert)
    await commit(actor, payment)
  } catch (error) {
    payment.isDuplicate = isDuplicate(error)
    throw error
  }
}

/** Two accounts share a credit of 100. */
const withdraw: Operation = async (actor) => {
  const { client, random } = actor
  await begin(actor, 'SERIALIZABLE')
  const [total] = numbersOf(await client.query('SELECT sum(money) FROM credit')).flat() as number[]
  if (total! >= 100)
    await client.query(
      `UPDATE credit SET money = money - 100 WHERE owner = ${pick(random, [1, 101])}`,
    )
  await client.query('COMMIT')
}

/** Uses the table whose columns change. */
const writeNote: Operation = async (actor) => {
  const { notes } = actor.history
  const note = newWrite(notes.length)
  notes.push(note)
  await commit(actor, note, `INSERT INTO note (owner) VALUES (${note.id})`)
  const rows = await actor.client.query('SELECT * FROM note')
  check(
    rows.some(([owner]) => Number(owner) === note.id),
    'visible commit',
    `note ${note.id}`,
  )
  check(
    rows.every((row) => row.length === rows[0]!.length),
    'schema change',
    JSON.stringify(rows),
  )
}

const weights: readonly (readonly [Operation, number])[] = [
  [transfer, 8],
  [(actor) => readStatements(actor, 'outside a transaction'), 3],
  [readCommitted, 2],
  [repeatableRead, 2],
  [(actor) => readOneAccount(actor), 1],
  [pay, 4],
  [writeNote, 1],
]
const operations = weights.flatMap(([operation, weight]) =>
  Array.from({ length: weight }, () => operation),
)

/** Several clients begin with a withdrawal, so that these overlap. */
export function drawOperation(random: Random, isFirst: boolean): Operation {
  return isFirst && random.below(2) === 0 ? withdraw : pick(random, operations)
}
