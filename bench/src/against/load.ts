/** What `bench/loads/NAME.ts` exports, so that `--against` can run it with two versions of Settee. */

export interface Load {
  /** By the word that selects each on the command line. Each gets processes of its own. */
  readonly workloads: Readonly<Record<string, Workload>>
  /** The workloads that run if the command names none. Default: all. */
  readonly usual?: readonly string[]
}

export interface Workload {
  readonly title: string
  /** In the order in which they run. The earlier ones also warm up the later ones. */
  readonly cases: readonly Case[]
  /** Each side gets a new server of this kind, whose CPU time counts. Default: none. */
  readonly database?: 'postgres' | 'mysql'
  /** If true, the server has its journal in that database instead of in files. */
  readonly hasJournalInDatabase?: boolean
  /** If true, `start` runs the baseline's shop, which starts `settee server` itself. */
  readonly usesShop?: boolean
  /** For an operation that is a bulk. The figures are per item. Default 1. */
  readonly itemsPerOperation?: number
  /** For operations that are too slow for the usual pace of `turns.ts`. */
  readonly pace?: Pace
  start(setup: Setup): Promise<Operations>
}

export interface Case {
  readonly inFlight: number
  /** V8 optimises a function after thousands of calls, however long these take. */
  readonly warmUpCount: number
}

export interface Pace {
  /** Limits the warm-up of a case, and likewise the rounds beyond `roundCount`. */
  readonly limitMs: number
  readonly turnMs: number
  /** The least number of turns of each side. It must be even. */
  readonly roundCount: number
}

export interface Turn {
  readonly inFlight: number
  readonly count: number
}

export interface Setup {
  /** Is disposed when the workload ends. */
  readonly stack: AsyncDisposableStack
  /** The arguments for `app.start`, with the address of the server. */
  readonly argv: readonly string[]
  /** Empty if the workload has no database. */
  readonly databaseUrl: string
}

export interface Operations {
  /** Resolves when the operation has had its effect. @param number counts from 1. */
  readonly operate: (number: number) => Promise<unknown>
  /** Waits after each turn for background work, which would slow down the other side's turn. */
  readonly drain?: () => Promise<unknown>
  /** Waits for the remaining work before the CPU time is read. */
  readonly settle?: () => Promise<unknown>
  /** Only for a workload that uses the shop. */
  readonly shop?: { readonly server: Server; readonly services: readonly NamedProcess[] }
}

export interface Server {
  readonly pid: number
  readonly url: string
}

export interface NamedProcess {
  readonly name: string
  readonly pid: number
}
