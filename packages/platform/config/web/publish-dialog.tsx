/**
 * The dialog that publishes every change from the console. A dry run validates the change and shows
 * the difference.
 */
import {
  change,
  Facts,
  ReasonDialog,
  useModuleMessage,
  useMessages,
} from '@settee/console/internal/web'
import { useEffect, useState, type ComponentProps, type ReactNode } from 'react'
import type { Changed, Release } from '../src/api.ts'
import { config } from './api.ts'
import { excerptOf } from './excerpt.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

type Fields = Readonly<Record<string, unknown>>
type DryRunResult = Release | Error | undefined

export function PublishDialog(
  props: Omit<ComponentProps<typeof ReasonDialog>, 'api' | 'request' | 'children'> & {
    readonly request: Fields & { readonly namespace: string }
    /** The current version. The difference is computed again when it changes. */
    readonly version: number
    /**
     * The options that the user fills in within the dialog, such as those of a rollout. They do not
     * affect the previewed changes, so they are not part of the dry run.
     */
    readonly plan?: Fields
    readonly children?: ReactNode
  },
): ReactNode {
  const { t } = useMessages(pageMessages)
  const { method, request, plan, version, isReady = true } = props
  const [result, setResult] = useState<DryRunResult>()
  return (
    <ReasonDialog
      {...props}
      api={config}
      request={{ ...request, ...plan }}
      isReady={isReady && result !== undefined && !(result instanceof Error)}
    >
      <Facts facts={[[t('namespace'), request.namespace]]} />
      <DryRun
        key={version}
        method={method}
        request={request}
        result={result}
        onResult={setResult}
      />
      {props.children}
    </ReasonDialog>
  )
}

function DryRun(props: {
  readonly method: string
  readonly request: Fields
  readonly result: DryRunResult
  readonly onResult: (result: DryRunResult) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const translateMessage = useModuleMessage()
  const { method, result, onResult } = props
  const [request] = useState(props.request)
  useEffect(() => {
    let isOpen = true
    const onSettled = (outcome: unknown): void => {
      if (isOpen) onResult(outcome as DryRunResult)
    }
    change(config, method, { ...request, dryRun: true }, { by: 'console', why: '' }).then(
      onSettled,
      onSettled,
    )
    return () => {
      isOpen = false
      onResult(undefined)
    }
  }, [method, request, onResult])
  if (result === undefined) return <p aria-busy="true">{t('checking')}</p>
  if (!(result instanceof Error)) return <Difference changes={result.changes} />
  return (
    <p className="error-text" role="alert">
      {translateMessage({ ...config, message: result.message })}
    </p>
  )
}

export function Difference({ changes }: { readonly changes: readonly Changed[] }): ReactNode {
  const { t } = useMessages(pageMessages)
  if (changes.length === 0) return <p className="quiet">{t('noDifferences')}</p>
  return changes.map(excerptOf).map(({ key, before, after }) => (
    <div key={key} className="difference">
      <strong>{key === 'content' ? t('content') : key}</strong>
      <del>{before ?? <i>{t('unpublished')}</i>}</del>
      <ins>{after ?? <i>{t('unpublished')}</i>}</ins>
    </div>
  ))
}
