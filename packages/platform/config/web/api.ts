/** The config API that the pages call, and the routes of the pages. */
import { linkTo } from '@settee/console/internal/web'
import { configApi } from '../src/api.ts'

export const config = { module: 'config', contract: configApi } as const

export const applicationPage = '/config/:application'
export const documentPage = '/config/:group/:dataId'

/** Adds the namespace to the name of an application or document, unless it is the default one. */
export function labelOf(name: string, namespace: string): string {
  return namespace === 'default' ? name : `${name} (${namespace})`
}

export function linkToApplication(row: { application: string; namespace: string }): string {
  const { application, namespace } = row
  return linkTo(applicationPage, {
    application,
    namespace: namespace === 'default' ? '' : namespace,
  })
}
