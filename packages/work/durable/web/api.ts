/** The methods that the shared pages call, in the admin API of either kind. */
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import type { Api } from '@settee/console/internal/web'
import { defineContract, method, type Method } from '@settee/kit/internal/contract'
import type { ReportView, VersionView } from '../src/api.ts'

/** An object of the API, which has its definition's name in the field `saga` or `workflow`. */
export type Named<View> = View & Partial<Record<'saga' | 'workflow', string>>
export type Version = Named<VersionView>

interface Page {
  readonly count: number
  readonly items: readonly unknown[]
  readonly next?: string | null
  readonly archive?: ArchiveStatus
}

/** The methods that the overview needs. */
export const contract = defineContract('settee.Durable', {
  definitions: method<object, readonly Version[]>({ http: 'GET /definitions' }),
  reports: method<Partial<Record<'name' | 'group', string | undefined>>, readonly ReportView[]>({
    http: 'GET /reports',
  }),
})

export type SharedApi = Api<
  typeof contract.methods & { readonly list: Method<Record<string, unknown>, Page> }
>
