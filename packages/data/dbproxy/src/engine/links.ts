/**
 * The database connections of one session, and the settings that are replayed on each connection.
 */
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { dbproxyError, rolledBack } from '../errors.ts'
import type { EngineContext } from './engine-context.ts'
import type { LocalTransaction } from './components.ts'
import type { AtBranch, Cell, Frontend, Link, LinkReader, LinkRow } from './ports.ts'
import type { Pipeline, Server, Statement } from './ports.ts'
import { setRowLimit } from './row-limit.ts'

export interface HeldLink {
  readonly link: Link
  readonly pipeline: Pipeline | undefined
  readonly server: Server
  readonly shard: number
  /** How many of the session's settings have been applied to the connection. */
  settingCount: number
  /** Whether the connection has session state that the next user of its pool must not inherit. */
  isDirty: boolean
  /**
   * Whether the connection has state that a new connection would lack, such as a temporary table.
   */
  isIrreplaceable: boolean
  hasLockWait: boolean
  /** MySQL: the connection's `sql_select_limit`, if it is set. */
  rowLimit: string | undefined
  /** The connection's local transaction within the session's transaction. */
  localTransaction: LocalTransaction | undefined
  /** Set while the local transaction is under AT mode. Use {@link openOn} for its statements. */
  atBranch: AtBranch | undefined
  hasWritten: boolean
  /** Whether the local transaction has run anything but plain reads. */
  mayHoldLocks: boolean
}

export interface ReplayedSetting extends Statement {
  /** Empty if no later setting can supersede this setting. */
  readonly name: string
  readonly readsVariables: boolean
}

const maxSettings = 1000

export class Links {
  /** The connections to the primaries, by shard index. */
  readonly primaries: (HeldLink | undefined)[] = []
  settingCount = 0
  /** Changes whenever the session's settings do. */
  settingVersion = 0
  readonly #engine: EngineContext
  readonly #frontend: Frontend<Link>
  readonly #replicas = new Map<Server, HeldLink>()
  readonly #all = new Set<HeldLink>()
  #settings: (ReplayedSetting & { readonly number: number })[] = []
  readonly #connecting = new Map<number, Promise<HeldLink>>()
  #isClosed = false

  constructor(engine: EngineContext, frontend: Frontend<Link>) {
    this.#engine = engine
    this.#frontend = frontend
  }

  get all(): readonly HeldLink[] {
    return [...this.#all].toSorted((one, other) => one.shard - other.shard)
  }

  /**
   * Returns the connection to a shard's primary. A connection in a transaction is never replaced.
   */
  async primary(index: number): Promise<HeldLink> {
    const heldLink = this.primaries[index]
    if (heldLink?.localTransaction === undefined) return this.catchUp(await this.connect(index))
    if (heldLink.rowLimit !== undefined) await setRowLimit(heldLink, undefined)
    return heldLink
  }

  /** Like {@link primary}, but sends no settings. The caller need not wait for the result. */
  connect(index: number): Promise<HeldLink> {
    return this.#connecting.getOrInsertComputed(index, () =>
      this.#connectToPrimary(index).finally(() => this.#connecting.delete(index)),
    )
  }

  async #connectToPrimary(index: number): Promise<HeldLink> {
    const shard = this.#engine.shards[index]!
    await shard.ready()
    let heldLink = this.primaries[index]
    if (heldLink !== undefined && (heldLink.link.isClosed || heldLink.server !== shard.primary)) {
      this.drop(heldLink)
      if (heldLink.isIrreplaceable) {
        const message = `the connection to ${heldLink.server.name} was lost, together with this session's temporary tables, locks and variables`
        throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', `${message}; create them again`)
      }
      heldLink = undefined
    }
    return heldLink ?? (this.primaries[index] = await this.open(index, shard.primary))
  }

  /**
   * Returns a connection to an up-to-date replica, or to the primary if there is no such replica.
   */
  async reader(index: number): Promise<HeldLink> {
    const shard = this.#engine.shards[index]!
    const server = shard.hasReplicas ? await shard.findReplica() : undefined
    if (server === undefined) return this.primary(index)
    try {
      let heldLink = this.#replicas.get(server)
      if (heldLink?.link.isClosed === true) this.drop(heldLink)
      if (!this.#replicas.has(server))
        this.#replicas.set(server, (heldLink = await this.open(index, server)))
      return await this.catchUp(heldLink!)
    } catch {
      return this.primary(index)
    }
  }

  /** Opens an additional connection, which the caller must release with `drop`. */
  async open(shard: number, server: Server): Promise<HeldLink> {
    const link = await this.#connect(server).catch((cause: unknown) => {
      this.#engine.shards[shard]!.suspect(server)
      if (isSetteeError(cause)) throw cause
      const message = `${server.name} cannot be reached: ${messageOf(cause)}`
      throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', message, { cause })
    })
    const flags = { isDirty: false, isIrreplaceable: false, hasLockWait: false, hasWritten: false }
    const heldLink = {
      link,
      pipeline: this.#frontend.pipelineOf?.(link),
      server,
      shard,
      settingCount: 0,
      localTransaction: undefined,
      atBranch: undefined,
      rowLimit: undefined,
      mayHoldLocks: false,
      ...flags,
    }
    this.#all.add(heldLink)
    if (!this.#isClosed) return heldLink
    this.drop(heldLink)
    throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', 'the session has ended')
  }

  async #connect(server: Server): Promise<Link> {
    const { connectTimeoutMs } = this.#engine.limits
    const opening = this.#frontend.openLink(server)
    const timeout = Promise.withResolvers<never>()
    const timer = setTimeout(() => {
      timeout.reject(new Error(`no connection within connectTimeoutMs (${connectTimeoutMs})`))
      opening.then((link) => link.close(true)).catch(() => {})
    }, connectTimeoutMs)
    return Promise.race([opening, timeout.promise]).finally(() => clearTimeout(timer))
  }

  async catchUp(heldLink: HeldLink): Promise<HeldLink> {
    if (heldLink.rowLimit !== undefined) await setRowLimit(heldLink, undefined)
    for (const setting of this.#settings) {
      if (setting.number <= heldLink.settingCount) continue
      heldLink.isDirty = true
      await runQuery(heldLink, setting.text, setting.values)
      heldLink.settingCount = setting.number
    }
    heldLink.settingCount = this.settingCount
    return heldLink
  }

  /**
   * Throws if the session cannot record another setting. Call this before the setting runs, so that
   * a session at the limit is left unchanged.
   */
  checkSettingLimit(name: string): void {
    if (this.#settings.length < maxSettings || this.#findSuperseded(name) >= 0) return
    const message = `this session has reached the limit of ${maxSettings} settings to replay on each shard; open a new session`
    throw dbproxyError('SETTEE_DBPROXY_TOO_LARGE', message)
  }

  /**
   * Records a setting for replay.
   * @param appliedLinks the connections that have already run the setting.
   */
  keep(setting: ReplayedSetting, appliedLinks: readonly HeldLink[]): void {
    const supersededIndex = setting.readsVariables ? -1 : this.#findSuperseded(setting.name)
    if (supersededIndex >= 0) this.#settings.splice(supersededIndex, 1)
    this.settingVersion++
    this.#settings.push({ ...setting, number: ++this.settingCount })
    for (const heldLink of appliedLinks)
      if (heldLink.settingCount === this.settingCount - 1) heldLink.settingCount++
  }

  hasSettingText(matches: (text: string) => boolean): boolean {
    return this.#settings.some(({ text }) => matches(text))
  }

  hasSetting(name: string): boolean {
    return this.#settings.some((one) => one.name.split(',').includes(name))
  }

  /**
   * The index of the setting with this name, or -1 if there is none or a later setting may have
   * read it.
   */
  #findSuperseded(name: string): number {
    const at = this.#settings.findLastIndex((one) => one.readsVariables || one.name === name)
    return name === '' || this.#settings[at]?.readsVariables !== false ? -1 : at
  }

  /**
   * Discards the recorded settings and closes all connections except `keptLink`, which is then
   * treated as a new connection.
   */
  forgetSettings(keptLink: HeldLink): void {
    this.#settings = []
    this.settingVersion++
    keptLink.isIrreplaceable = false
    for (const heldLink of this.#all) if (heldLink !== keptLink) this.drop(heldLink)
  }

  drop(heldLink: HeldLink): void {
    if (!this.#all.delete(heldLink)) return
    if (this.primaries[heldLink.shard] === heldLink) this.primaries[heldLink.shard] = undefined
    if (this.#replicas.get(heldLink.server) === heldLink) this.#replicas.delete(heldLink.server)
    heldLink.link.close(
      !heldLink.isDirty && !heldLink.isIrreplaceable && heldLink.localTransaction === undefined,
    )
  }

  close(): void {
    this.#isClosed = true
    for (const heldLink of this.#all) this.drop(heldLink)
  }
}

/** Whether the local transaction has begun on the server, and AT mode need not see its statements. */
export function acceptsForwarded({ localTransaction, atBranch, pipeline }: HeldLink): boolean {
  return localTransaction !== undefined && atBranch === undefined && !pipeline?.hasDeferred
}

/** Runs a statement on a connection, through AT mode if its transaction is under AT mode. */
export function openOn(
  { link, atBranch }: HeldLink,
  statement: Statement,
  shape: Parameters<Link['open']>[1],
): ReturnType<Link['open']> {
  if (atBranch === undefined) return link.open(statement, shape)
  return atBranch.run(statement, shape).then((reader) => reader ?? link.open(statement, shape))
}

/** Runs an internal statement on a connection and returns its rows. */
export async function runQuery(
  heldLink: HeldLink,
  text: string,
  values: readonly unknown[] = [],
): Promise<(readonly Cell[])[]> {
  if (heldLink.rowLimit !== undefined) await setRowLimit(heldLink, undefined)
  const reader = await openOn(heldLink, { text, values }, undefined)
  const rows = await readAll(reader, Infinity)
  if (text === 'COMMIT' && reader.summary.command === 'ROLLBACK') {
    throw rolledBack(`a statement has failed on ${heldLink.server.name}`)
  }
  return rows.map(({ hidden }) => hidden)
}

/**
 * Reads all rows and closes the reader.
 * @throws SETTEE_DBPROXY_TOO_LARGE if the rows exceed `maxBytes`.
 */
export async function readAll(
  reader: LinkReader<unknown, unknown>,
  maxBytes: number,
  measure: typeof sizeOf = sizeOf,
): Promise<LinkRow<unknown>[]> {
  const allRows: LinkRow<unknown>[] = []
  let bytes = 0
  try {
    for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
      for (const row of rows) allRows.push(row)
      bytes += measure(rows)
      if (bytes > maxBytes) throw tooLarge('the returned rows', 'return fewer rows')
    }
    return allRows
  } finally {
    await reader.close()
  }
}

/**
 * Estimates the memory of the rows. It adds a fixed overhead per row, because the object of a tiny
 * row is larger than its data.
 */
export function sizeOf(rows: readonly LinkRow<unknown>[]): number {
  return rows.reduce((sum, { sizeBytes }) => sum + sizeBytes + 32, 0)
}

export function tooLarge(subject: string, remedy: string): Error {
  const message = `${subject} exceed maxMergeBytes in a statement over several shards; ${remedy}, or raise maxMergeBytes`
  return dbproxyError('SETTEE_DBPROXY_TOO_LARGE', message)
}

/**
 * Like Promise.all, but rejects only after all promises have settled, so that no connection is
 * still busy.
 */
export async function settleAll<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  const errors = (await Promise.allSettled(promises)).flatMap((one): unknown[] =>
    'reason' in one ? [one.reason] : [],
  )
  if (errors.length > 0) throw errors.find(endsTransaction) ?? errors[0]
  return Promise.all(promises)
}

/**
 * Whether a MySQL error rolls back the whole transaction: a deadlock, or a row that changed after
 * the snapshot.
 */
export function endsTransaction(error: unknown): boolean {
  const errno = (error as { readonly errno?: number } | undefined)?.errno
  return errno === 1213 || errno === 1020
}
