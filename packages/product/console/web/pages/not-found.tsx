/** The page for an unknown address. */
import type { ReactNode } from 'react'
import { EmptyState } from '../components/load-state.tsx'
import { useMessages } from '../messages/language.tsx'
import { useTitle } from '../use-address.ts'

export function NotFoundPage({ path }: { readonly path: string }): ReactNode {
  const { t } = useMessages()
  const title = t('app.notFound', { path })
  useTitle(title)
  return (
    <>
      <h1 className="visually-hidden">{t('common.gone')}</h1>
      <EmptyState title={title} hint={t('app.notFoundHint')}>
        <a href="#/">{t('app.home')}</a>
      </EmptyState>
    </>
  )
}
