/**
 * The settings of an application. Edits of several settings are published or rolled out together.
 */
import { Choice, Panel, RecordTable, useMessages, type Column } from '@settee/console/internal/web'
import { Button, Input } from 'antd'
import type { ReactNode } from 'react'
import { settingsGroup, type ApplicationView, type SettingRow } from '../src/api.ts'
import { DraftBar, useDraft, type Draft } from './draft.tsx'
import { prettyPrint } from './excerpt.ts'
import { pageMessages } from './page-messages.ts'
import { PublishDialog } from './publish-dialog.tsx'
import { RolloutDialog } from './rollout-dialog.tsx'
import { isBuiltIn, settingMessages } from './setting-summaries.ts'

/** A text field scrolls if it has more lines than this. */
const maxLines = 12

export function SettingsPanel({ view }: { readonly view: ApplicationView }): ReactNode {
  const { t } = useMessages(settingMessages)
  const { application, namespace, version, isRollingOut } = view
  const draft = useDraft({ namespace, group: settingsGroup, dataId: application }, version)
  const request = { application, namespace, values: draft.values }
  const isDisabled = isRollingOut || draft.isOutdated
  const dialogProps = { request, version, isDisabled, onDone: draft.discard }
  const columns: readonly Column<SettingRow>[] = [
    {
      key: 'key',
      title: t('name'),
      place: 'lead',
      render: ({ key, summary }) => (
        <span className="stacked">
          <code>{key}</code>
          <span className="quiet">{t.orElse(summary, `setting.${key}`)}</span>
        </span>
      ),
    },
    { key: 'type', title: t('type'), render: ({ type }) => type || t('undeclared') },
    {
      key: 'default',
      title: t('default'),
      render: (row) =>
        row.default === '' ? null : <code className="config-default">{row.default}</code>,
    },
    {
      key: 'value',
      title: t('value'),
      place: 'wide',
      render: (row) => <ValueEditor row={row} draft={draft} />,
    },
  ]
  return (
    <Panel
      title={t('settings')}
      aside={t(isRollingOut ? 'locked' : 'unpublishedHint')}
      className="config config-settings"
    >
      <RecordTable
        label={t('settings')}
        columns={columns}
        rows={view.settings.toSorted((one, other) => rankOf(one) - rankOf(other))}
        rowKey={({ key }) => key}
      />
      <DraftBar draft={draft}>
        <PublishDialog
          {...dialogProps}
          method="set"
          action={t('publish')}
          title={t('publishTitle', { application })}
        />
        <RolloutDialog
          {...dialogProps}
          isDisabled={isDisabled || view.instanceCount === 0}
          title={t('rollOutTitle', { application })}
        />
      </DraftBar>
    </Panel>
  )
}

/** The application's own settings come before those that Settee adds. */
function rankOf({ key }: SettingRow): number {
  return isBuiltIn(key) ? 1 : 0
}

function ValueEditor({
  row,
  draft,
}: {
  readonly row: SettingRow
  readonly draft: Draft
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { key, type } = row
  const draftValue = draft.values[key]
  const publishedValue = type === 'json' && row.value !== null ? prettyPrint(row.value) : row.value
  const value = draftValue === undefined ? publishedValue : draftValue
  const text = value ?? ''
  const inputProps = {
    className: 'config-value',
    'aria-label': key,
    spellCheck: false,
    placeholder: value === null ? t('unpublished') : '',
    onChange: ({ target }: { target: { value: string } }) => draft.set(key, target.value),
  }
  return (
    <div className="config-field" data-edited={draftValue === undefined ? undefined : true}>
      {type === 'boolean' ? (
        <Choice
          label={key}
          value={text}
          options={[...new Set(['', 'true', 'false', text])].map((one) => [
            one,
            one || t('unpublished'),
          ])}
          onChange={(next) => draft.set(key, next || null)}
        />
      ) : type === 'secret' ? (
        <Input
          {...inputProps}
          type="password"
          autoComplete="new-password"
          value={draftValue ?? ''}
          placeholder={
            draftValue === undefined && value !== null ? t('secret') : inputProps.placeholder
          }
        />
      ) : (
        <Input.TextArea {...inputProps} value={text} autoSize={{ maxRows: maxLines }} />
      )}
      <Button
        type="text"
        disabled={value === null}
        aria-label={`${t('unset')} ${key}`}
        onClick={() => draft.set(key, null)}
      >
        {t('unset')}
      </Button>
    </div>
  )
}
