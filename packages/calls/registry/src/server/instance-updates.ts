/** The document with what Nacos's HTTP API has changed about instances that use gRPC. */
import * as v from 'valibot'
import type { ApiCall } from '@settee/boot/internal'
import type { ServiceName } from '../protocol/names.ts'
import type { DocumentFormat } from './stored-document.ts'

/** @format */
export interface InstanceUpdate extends ServiceName {
  readonly ip: string
  readonly port: number
  readonly enabled: boolean
  /** On the scale of Nacos. */
  readonly weight: number
  /** It is added to the instance's own. Pairs, because a schema would drop a key `constructor`. */
  readonly metadata: readonly (readonly [string, string])[]
}

/** @format */
export interface UpdateDocument {
  readonly updates: readonly InstanceUpdate[]
}

export interface UpdateStore {
  read(): readonly InstanceUpdate[]
  /** Resolves when the result of `change` is durable. */
  update(
    change: (updates: readonly InstanceUpdate[]) => readonly InstanceUpdate[],
    call: ApiCall,
  ): Promise<void>
  /** Called after each change, also one that restores an earlier version of the document. */
  readonly listeners: Set<() => void>
}

export const updateFormat: DocumentFormat<UpdateDocument> = {
  name: 'nacos-updates',
  incidentKind: 'nacosUpdatesUnreadable',
  subject: 'the list of updates of Nacos instances',
  risk: 'instances that were taken offline may receive calls',
  refusalCode: 'SETTEE_REGISTRY_CHANGE_REFUSED',
  schema: v.looseObject({
    updates: v.array(
      v.looseObject({
        namespace: v.string(),
        group: v.string(),
        name: v.string(),
        ip: v.string(),
        port: v.number(),
        enabled: v.boolean(),
        weight: v.pipe(v.number(), v.minValue(0), v.maxValue(10_000)),
        metadata: v.array(v.tuple([v.string(), v.string()])),
      }),
    ),
  }),
  empty: { updates: [] },
}
