/** The button that removes the lost endpoints of a service, after it has shown them. */
import { ReasonDialog, useAnswer, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { registry } from './api.ts'
import { pageMessages } from './page-messages.ts'
import type { Service } from './service-name.tsx'

const sampleSize = 5

export function ReleaseButton({ name }: { readonly name: Service }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { data } = useAnswer(registry, 'service', name)
  const lost = data?.endpoints.filter(({ isKept }) => isKept) ?? []
  const sample = lost.slice(0, sampleSize).map(({ address }) => address)
  return (
    <div className="toolbar">
      <ReasonDialog
        api={registry}
        method="release"
        request={{ ...name }}
        action={t('release')}
        title={t('releaseTitle', { count: lost.length })}
        isDisabled={lost.length === 0}
      >
        <p>
          <code>{[...sample, ...(lost.length > sampleSize ? ['…'] : [])].join(', ')}</code>
        </p>
        <p>{t('releaseHint')}</p>
      </ReasonDialog>
    </div>
  )
}
