/**
 * The dialog that edits a job. While the user types, it validates and previews the next ten times.
 */
import { change, Choice, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { Input } from 'antd'
import { useEffect, useState, type ReactNode } from 'react'
import type { Edited, JobDetail } from '../src/api.ts'
import { jobs } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { NextTimes } from './components.tsx'

type Texts = Readonly<Record<string, string>>

/** The pause in typing after which the input is validated. */
const debounceMs = 150
const scheduleKinds = ['cron', 'fixedRateMs', 'fixedDelayMs', 'at', 'call'] as const
const exclusionOptions = ['timeZone', 'except', 'calendar']
const examples: Texts = {
  cron: '0 2 * * *',
  fixedRateMs: '30s',
  fixedDelayMs: '5m',
  at: '2027-01-04T08:00+08:00',
  except: 'sat, 2027-01-01, 23:50-00:10',
}

export function EditDialog({ view }: { readonly view: JobDetail }): ReactNode {
  const { t } = useMessages(pageMessages)
  // Keep the job as it was when the dialog opened, so that a concurrent change is not overwritten.
  const [{ base, kind, typed: typedTexts }, setForm] = useState({
    base: view,
    kind: view.whenKind as string,
    typed: {} as Texts,
  })
  const [validatedJson, setValidatedJson] = useState('')
  const isScheduleOption = (name: string) => scheduleKinds.some((one) => one === name)
  const texts: Texts = Object.fromEntries(
    base.options.map(({ name, value }) => [
      name,
      isScheduleOption(name) && name !== kind ? '' : (typedTexts[name] ?? value),
    ]),
  )
  const edits = base.options
    .filter(({ name, value }) => texts[name] !== value)
    .map(({ name }) => [name, texts[name]!.trim() || null] as const)
  const request = { job: base.job, ifMatch: base.version, ...Object.fromEntries(edits) }
  const json = JSON.stringify(request)
  const field = (name: string) => (
    <label key={name}>
      {name}
      <Input
        value={texts[name]}
        placeholder={examples[name] && t('example', { text: examples[name] })}
        spellCheck={false}
        onChange={({ target }) =>
          setForm({ base, kind, typed: { ...typedTexts, [name]: target.value } })
        }
      />
    </label>
  )
  return (
    <ReasonDialog
      api={jobs}
      method="edit"
      request={request}
      action={t('edit')}
      subject={view.job}
      isReady={edits.length > 0 && validatedJson === json && texts[kind] !== ''}
      onOpen={() => setForm({ base: view, kind: view.whenKind, typed: {} })}
    >
      {view.isDeclared ? <p>{t('editHint')}</p> : null}
      <div className="job-form">
        <div className="stack">
          <label>
            {t('whenKind')}
            <Choice
              label={t('whenKind')}
              value={kind}
              options={scheduleKinds.map((one) => [one, t(`kind.${one}`)])}
              onChange={(next) => setForm({ base, kind: next, typed: typedTexts })}
            />
          </label>
          {kind === 'call' ? null : [kind, ...exclusionOptions].map(field)}
        </div>
        <Preview json={json} onChecked={setValidatedJson} />
      </div>
      <details>
        <summary>{t('otherOptions')}</summary>
        <div className="job-form job-others">
          {Object.keys(texts)
            .filter((name) => !isScheduleOption(name) && !exclusionOptions.includes(name))
            .map(field)}
        </div>
      </details>
    </ReasonDialog>
  )
}

function Preview({
  json,
  onChecked,
}: {
  readonly json: string
  readonly onChecked: (json: string) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const [preview, setPreview] = useState<Edited | Error>()
  useEffect(() => {
    let isCurrent = true
    const check = async (): Promise<void> => {
      const request = { ...(JSON.parse(json) as object), dryRun: true }
      const response = await change(jobs, 'edit', request, { by: '', why: '' }).catch(
        (error: Error) => error,
      )
      if (!isCurrent) return
      setPreview(response as Edited | Error)
      onChecked(response instanceof Error ? '' : json)
    }
    const timer = setTimeout(() => void check(), debounceMs)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [json, onChecked])
  return (
    <div className="stacked">
      <b>{t('upcoming')}</b>
      {preview instanceof Error ? (
        <p className="toned-notice" data-tone="bad" role="alert">
          {t.text(preview.message)}
        </p>
      ) : (
        preview && <NextTimes {...preview} />
      )}
    </div>
  )
}
