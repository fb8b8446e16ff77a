/** Whether Settee may prepare statements on a PostgreSQL connection. AT mode and barriers share it. */
export class PreparePolicy {
  /** The option `preparedStatements` of `at`. */
  setting: boolean | 'auto' = 'auto'
  /** Whether the connection has a server process of its own; undefined until that is checked. */
  isDirect: boolean | undefined
  readonly #connection: AnnouncedPid

  constructor(connection: AnnouncedPid) {
    this.#connection = connection
  }

  get isEnabled(): boolean {
    return this.setting === 'auto' ? this.isDirect === true : this.setting
  }

  /** Takes `pg_backend_pid()`. A pooler announces an id of its own, to route cancel requests. */
  setBackendPid(pid: number): void {
    this.isDirect = pid === (this.#connection.processID ?? this.#connection.pid)
  }
}

/** Where `pg` and postgres.js keep the process id of BackendKeyData. */
interface AnnouncedPid {
  readonly processID?: unknown
  readonly pid?: unknown
}

const policies = new WeakMap<object, PreparePolicy>()

export function preparePolicyOf(connection: object): PreparePolicy {
  if (!policies.has(connection)) policies.set(connection, new PreparePolicy(connection))
  return policies.get(connection)!
}
