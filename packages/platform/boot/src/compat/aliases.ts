/** Aliases for the exports that were renamed after release 6ed8e4b. */
import type { Clock, Methods } from '@settee/kit/internal'
import type { Admission } from '@settee/wire/internal'
import { toSentence, type ListenerInfo, type Need } from '../api.ts'
import type { LeaderProxy } from '../cluster.ts'
import type { AdmissionConfig, OpenedAdmission } from '../admission-settings.ts'
import { openAdmission } from '../open-admission.ts'
import {
  applicationContext,
  type AppContext,
  type ModuleInstance,
  type RunningModule,
} from '../module.ts'
import { incidentsOf, listenersOf } from '../system.ts'
import { createRunningModule } from './modules.ts'

/** @deprecated Use {@link AppContext}. */
export type House = AppContext
/** @deprecated Use {@link ModuleInstance}. */
export type Part<Offered extends Methods = Methods> = ModuleInstance<Offered>
/** @deprecated Use {@link RunningModule}. */
export type RunningPart = Pick<RunningModule, 'module' | 'part' | 'standIn'>
/** @deprecated Use {@link LeaderProxy}. */
export type StandIn = LeaderProxy

/** @deprecated Use {@link applicationContext}. */
export const applicationHouse: (ctx: AppContext) => AppContext = applicationContext

/** @deprecated Use `listenersOf`. */
export function doorsOf({
  parts,
}: {
  readonly parts: readonly RunningPart[]
}): readonly ListenerInfo[] {
  const modules = parts.map(({ module, part, standIn }) =>
    Object.assign(createRunningModule(module, part), { leaderProxy: standIn }),
  )
  return listenersOf({ modules })
}

/** @deprecated Use `incidentsOf`. */
export function needsOf({ module, part, standIn }: RunningPart): readonly Need[] {
  return standIn ? [] : incidentsOf(createRunningModule(module, part)).map(toSentence)
}

/** @deprecated Use {@link openAdmission}, whose result has `admission` in place of `gate`. */
export async function openGate(
  overrides: Partial<AdmissionConfig>,
  clock: Clock,
): Promise<OpenedAdmission & { readonly gate: Admission }> {
  const openedAdmission = await openAdmission(overrides, clock)
  return { ...openedAdmission, gate: openedAdmission.admission }
}
