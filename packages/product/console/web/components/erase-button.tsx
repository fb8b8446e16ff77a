/** The button that erases the data of ended work, or the label that it was erased. */
import type { ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import { Label } from './label.tsx'
import { ReasonDialog, type ReasonDialogProps } from './reason-dialog.tsx'

export function EraseButton(
  props: Pick<ReasonDialogProps, 'api' | 'request'> & {
    readonly id: string
    readonly isErased?: boolean | undefined
    /** What is erased and what remains. Default: the text for sagas and workflows. */
    readonly effect?: string
  },
): ReactNode {
  const { t } = useMessages()
  const { api, request, id, isErased, effect = t('archive.eraseEffect') } = props
  if (isErased) return <Label tone="calm">{t('archive.erased')}</Label>
  return (
    <ReasonDialog
      api={api}
      method="erase"
      request={request}
      action={t('archive.erase')}
      title={t('archive.eraseTitle', { id })}
    >
      <p>{effect}</p>
    </ReasonDialog>
  )
}
