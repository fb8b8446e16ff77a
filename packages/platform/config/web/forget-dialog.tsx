/** The button and dialog that forget a retired application. */
import { extendMessages } from '@settee/console/internal/messages'
import { useMessages } from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import type { ApplicationView } from '../src/api.ts'
import { pageMessages } from './page-messages.ts'
import { PublishDialog } from './publish-dialog.tsx'

const messages = extendMessages(
  pageMessages,
  {
    forget: 'Forget application',
    forgetTitle: 'Forget “{application}”',
    forgetEffect:
      'The overview and the lists stop showing the application, until an instance starts. Its history stays. Its jobs, consumer groups and transactions are not changed.',
    forgetValues: 'Unset these values and secrets',
  },
  {
    forget: '移除应用',
    forgetTitle: '移除“{application}”',
    forgetEffect:
      '概览和列表将不再显示该应用，直到有实例启动。历史版本会保留，其任务、消费组和事务不受影响。',
    forgetValues: '清除这些值和密钥',
  },
)

/** Renders nothing while the application or a rollout runs. */
export function ForgetDialog(props: {
  readonly view: ApplicationView
  readonly onDone?: () => void
}): ReactNode {
  const { t } = useMessages(messages)
  const [force, setForce] = useState(false)
  const { application, namespace, version, instanceCount, isRollingOut, settings } = props.view
  if (instanceCount > 0 || isRollingOut) return null
  const hasValues = settings.some(({ value }) => value !== null)
  return (
    <div>
      <PublishDialog
        method="forget"
        request={{ application, namespace }}
        version={version}
        plan={{ force }}
        isReady={force || !hasValues}
        action={t('forget')}
        title={t('forgetTitle', { application })}
        onOpen={() => setForce(false)}
        onDone={() => props.onDone?.()}
      >
        <p>{t('forgetEffect')}</p>
        {hasValues ? (
          <label style={{ display: 'flex' }}>
            <input type="checkbox" checked={force} onChange={() => setForce(!force)} />
            {t('forgetValues')}
          </label>
        ) : null}
      </PublishDialog>
    </div>
  )
}
