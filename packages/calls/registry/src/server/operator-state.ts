/**
 * What operators have decided: drains, weights, blocks, a pause, static instances, and updates of
 * Nacos instances. Each node reads the documents once a second, and applies them to its server.
 */
import type { ApiCall, AppContext, Incident } from '@settee/boot/internal'
import { runWithContext, type Timer } from '@settee/kit/internal'
import * as v from 'valibot'
import type { ProviderName } from '../core/drains.ts'
import { HealthChecker, type CheckerOptions } from '../health/checker.ts'
import { staticFormat, StaticInstances, type StaticDocument } from '../health/static-instances.ts'
import { updateFormat, type UpdateDocument, type UpdateStore } from './instance-updates.ts'
import type { RegistryServer } from './server.ts'
import { StoredDocument, type DocumentFormat, type DocumentStore } from './stored-document.ts'

interface Author {
  readonly since: number
  readonly by: string
}

/** @format */
export interface DrainDocument {
  readonly drains: readonly (ProviderName & Author)[]
}

/**
 * It is a document of its own, because a node that knows only drains would erase other fields.
 * @format
 */
export interface OverrideDocument {
  readonly weights: readonly (ProviderName & Author & { readonly weight: number })[]
  readonly blocks: readonly (Author & { readonly ip: string })[]
  readonly pause: Author | null
}

const author = { since: v.number(), by: v.string() }
const instance = { application: v.string(), address: v.string(), ...author }

const drainFormat: DocumentFormat<DrainDocument> = {
  name: 'drains',
  incidentKind: 'drainsUnreadable',
  subject: 'the list of drained instances',
  risk: 'drained instances may receive calls',
  refusalCode: 'SETTEE_REGISTRY_DRAIN_REFUSED',
  schema: v.looseObject({ drains: v.array(v.looseObject(instance)) }),
  empty: { drains: [] },
}

const overrideFormat: DocumentFormat<OverrideDocument> = {
  name: 'overrides',
  incidentKind: 'overridesUnreadable',
  subject: 'the list of weights and blocks',
  risk: 'weights, blocks and a pause may have no effect',
  refusalCode: 'SETTEE_REGISTRY_CHANGE_REFUSED',
  schema: v.looseObject({
    weights: v.array(
      v.looseObject({ ...instance, weight: v.pipe(v.number(), v.safeInteger(), v.minValue(0)) }),
    ),
    blocks: v.array(v.looseObject({ ip: v.string(), ...author })),
    pause: v.nullable(v.looseObject(author)),
  }),
  empty: { weights: [], blocks: [], pause: null },
}

const refreshPeriodMs = 1000

type Context = Pick<AppContext, 'clock' | 'random' | 'log'>

export class OperatorState {
  readonly drains: StoredDocument<DrainDocument>
  readonly overrides: StoredDocument<OverrideDocument>
  readonly staticInstances: StaticInstances
  readonly instanceUpdates: UpdateStore
  readonly checker: HealthChecker
  readonly #updates: StoredDocument<UpdateDocument>
  readonly #static: StoredDocument<StaticDocument>
  readonly #clock: Context['clock']
  #timer: Timer | undefined
  #isLoaded: boolean
  #lastUpdate: Promise<unknown> = Promise.resolve()

  /** @param storeOf returns the storage of a document. Without it, all changes are refused. */
  constructor(
    { clock, random, log }: Context,
    server: RegistryServer,
    storeOf?: (name: string) => DocumentStore,
    access?: CheckerOptions['access'],
  ) {
    const open = <Value extends object>(format: DocumentFormat<Value>, onChange: () => void) =>
      new StoredDocument(format, storeOf?.(format.name), clock, onChange)
    const apply = (): void => {
      const { weights, blocks, pause } = this.overrides.value
      const blockedIps = blocks.map(({ ip }) => ip)
      server.setPaused(pause !== null)
      server.setOverrides({ drained: this.drains.value.drains, weights, blockedIps })
    }
    this.#clock = clock
    this.#isLoaded = storeOf === undefined
    this.checker = new HealthChecker({ directory: server.directory, clock, random, log, access })
    // The pause is read first, so that no other document causes a push during it.
    this.overrides = open(overrideFormat, apply)
    this.drains = open(drainFormat, apply)
    this.#static = open(staticFormat, () =>
      // The checks outlive the request that has added an instance.
      runWithContext({}, () =>
        this.checker.setInstances(this.#static.value.services, this.#static.version),
      ),
    )
    this.staticInstances = new StaticInstances(
      () => this.#static.value,
      (change, call) => this.update(this.#static, call, change),
    )
    const listeners = new Set<() => void>()
    this.#updates = open(updateFormat, () => listeners.forEach((notify) => notify()))
    this.instanceUpdates = {
      listeners,
      read: () => {
        // A new leader must not publish an instance without the latest updates of the previous one.
        this.#updates.refresh()
        return this.#updates.value.updates
      },
      update: (change, call) =>
        this.update(this.#updates, call, (value) => ({ ...value, updates: change(value.updates) })),
    }
  }

  /** Whether a push could still contain a drained instance, or lack a healthy static instance. */
  get holdsPushes(): boolean {
    return !this.#isLoaded || this.checker.isStarting
  }

  /** Increases with every change of the documents or of an instance's health. */
  get version(): number {
    return this.#documents.reduce((sum, { version }) => sum + version, this.checker.changeCount)
  }

  get #documents() {
    return [this.overrides, this.drains, this.#static, this.#updates]
  }

  /** Call it when the journal is loaded. */
  start(): void {
    if (this.#isLoaded) return
    this.#refresh()
    this.checker.awaitFirstRound()
    this.#isLoaded = true
  }

  stop(): void {
    this.#timer?.cancel()
    this.checker.stop()
  }

  /**
   * Updates of all documents run one at a time, so that a drain and a block cannot both assume that
   * the other's instance remains.
   */
  update<Value extends object>(
    document: StoredDocument<Value>,
    call: ApiCall,
    change: (value: Value) => Value,
  ): Promise<void> {
    const update = this.#lastUpdate.then(() => {
      for (const one of this.#documents) one.refresh()
      return document.update(change, call)
    })
    this.#lastUpdate = update.catch(() => {})
    return update
  }

  incidents(): readonly Omit<Incident, 'module'>[] {
    const incidents = this.#documents.flatMap((document) => document.incidents())
    const { pause } = this.overrides.value
    if (pause === null) return incidents
    const { by, since } = pause
    const message = `"${by}" has paused the registry's pushes, so subscribers learn of no change, and new ones get no list; run settee registry resume`
    const id = 'registry:paused'
    return [{ id, kind: 'paused', message, values: { by }, since, page: '/services' }, ...incidents]
  }

  readonly #refresh = (): void => {
    this.#timer = this.#clock.after(refreshPeriodMs, this.#refresh)
    for (const document of this.#documents) document.refresh()
  }
}
