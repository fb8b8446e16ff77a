/** The page of a document that does not hold settings: its content and history. */
import { BackLink, Found, linkTo, PageHead, Panel } from '@settee/console/internal/web'
import { useAnswer, useMessages, type PageProps } from '@settee/console/internal/web'
import { Input } from 'antd'
import type { ReactNode } from 'react'
import { isInternalGroup } from '../src/api.ts'
import { config, labelOf } from './api.ts'
import { DraftBar, useDraft } from './draft.tsx'
import { History, type DocumentKey } from './history.tsx'
import { pageMessages } from './page-messages.ts'
import { PublishDialog } from './publish-dialog.tsx'

export function DocumentPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { dataId = '', group = '', namespace = 'default' } = fields
  const documentKey = { dataId, group, namespace }
  return (
    <>
      <BackLink to={linkTo('/config')}>{t('settings')}</BackLink>
      <PageHead title={labelOf(dataId, namespace)} hint={group} />
      {isInternalGroup(group) && (
        <p className="toned-notice" data-tone="calm">
          {t('readOnly')}
        </p>
      )}
      <Found key={JSON.stringify(documentKey)} query={useAnswer(config, 'document', documentKey)}>
        {(document) => <Content {...document} documentKey={documentKey} />}
      </Found>
      <History documentKey={documentKey} />
    </>
  )
}

function Content(
  props: Readonly<{ documentKey: DocumentKey; version: number; type: string; content: string }>,
): ReactNode {
  const { t } = useMessages(pageMessages)
  const draft = useDraft(props.documentKey, props.version)
  const content = draft.values['content'] ?? props.content
  const isReadOnly = isInternalGroup(props.documentKey.group)
  return (
    <Panel title={t('content')} aside={props.type} className="config">
      <Input.TextArea
        readOnly={isReadOnly}
        className="config-value"
        aria-label={t('content')}
        spellCheck={false}
        rows={16}
        value={content}
        onChange={({ target }) => draft.set('content', target.value)}
      />
      <DraftBar draft={draft}>
        <PublishDialog
          isPrimary
          method="publish"
          request={{ ...props.documentKey, content }}
          version={props.version}
          isDisabled={draft.isOutdated}
          action={t('publish')}
          title={props.documentKey.dataId}
          onDone={draft.discard}
        />
      </DraftBar>
    </Panel>
  )
}
