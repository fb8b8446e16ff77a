/**
 * Limits a list to one namespace. The choice is part of the address, and the other lists that have
 * namespaces start with it.
 */
import { useLayoutEffect, type ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import type { PageProps } from '../section-definition.ts'
import { readSetting, writeSetting } from '../settings.ts'
import { follow, linkTo } from '../use-address.ts'
import { Choice } from './choice.tsx'

/** The value of the field `namespace` that selects all namespaces. */
const all = '*'

/** The last choice in this browser tab. All tabs share the storage, so it is read only once. */
let lastChoice = readSetting('namespace') ?? all

/** Returns the chosen namespace, which is empty for all, and a filter for rows. */
export function namespaceOf(fields: PageProps['fields']) {
  const chosen = fields['namespace'] ?? lastChoice
  const namespace = chosen === all ? '' : chosen
  const isInNamespace = (row: { readonly namespace: string }): boolean =>
    namespace === '' || row.namespace === namespace
  return { namespace, isInNamespace }
}

export function NamespaceSwitch(
  props: PageProps & {
    /** The route pattern of the page. */
    readonly page: string
    /** The namespaces of the list's rows. They may repeat. */
    readonly namespaces: readonly string[]
  },
): ReactNode {
  const { t } = useMessages()
  const { page, fields } = props
  const { namespace } = namespaceOf(fields)
  const names = [...new Set([...props.namespaces, namespace])].filter(Boolean).toSorted()
  // A link with a namespace is a choice too.
  useLayoutEffect(() => {
    lastChoice = namespace || all
  }, [namespace])
  function choose(next: string): void {
    writeSetting('namespace', next)
    follow(linkTo(page, { ...fields, namespace: next }), { replace: true })
  }
  return (
    <Choice
      label={t('overview.namespace')}
      value={namespace || all}
      options={[[all, t('common.allNamespaces')], ...names.map((name) => [name, name] as const)]}
      onChange={choose}
    />
  )
}
