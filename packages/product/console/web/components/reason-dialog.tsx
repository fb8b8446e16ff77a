/**
 * The dialog for every operator action. It explains what will happen, and asks for the operator's
 * name and reason, except under `settee dev`. A native `<dialog>` traps the focus, closes with
 * Escape and returns the focus to its button.
 */
import { hasRole, leastRoleOf } from '@settee/kit/internal/contract'
import { Button, Input } from 'antd'
import { useEffect, useId, useLayoutEffect, useRef, useState, type ReactNode } from 'react'
import type { Fields } from '../address.ts'
import { system, useAnswer } from '../live/answers.ts'
import { useAction } from '../live/use-action.ts'
import { ApiError, type Reason } from '../live/api.ts'
import type { Api } from '../live/module-api.ts'
import { readSetting, writeSetting } from '../settings.ts'
import { useAddress } from '../use-address.ts'
import { useUser } from '../use-user.ts'
import { useModuleMessage } from '../use-sections.ts'
import { useMessages } from '../messages/language.tsx'
import { capitalize } from '../messages/translate.ts'
import { showNotice } from './passing-notice.tsx'

const maxNameLength = 128
const maxReasonLength = 1000

export interface ReasonDialogProps {
  readonly api: Api
  readonly method: string
  /**
   * The request to send. If it is an array, each element is sent as a separate request with the
   * same reason. `ifMatch` is added from what the page showed when the dialog opened. A dialog that
   * creates something sets `ifMatch: null`.
   */
  readonly request: Fields | readonly Fields[]
  /** Returns the request that follows a response, for an action with pages. */
  readonly nextRequest?: (response: unknown, request: Fields) => Fields | undefined
  /** The label of the button that opens the dialog, and of the button that confirms it. */
  readonly action: string
  /** The label of the button that confirms, if it differs from `action`. */
  readonly confirmation?: string
  /** Says what the action does. Default: the action, followed by `subject`. */
  readonly title?: string
  /** What the action applies to, such as the name of a job. */
  readonly subject?: string | undefined
  readonly isPrimary?: boolean
  readonly isDisabled?: boolean
  readonly onOpen?: () => void
  /** The explanation of what the action will do. */
  readonly children: ReactNode
  /**
   * False while the request cannot be sent yet, for example until a preview has loaded. Default
   * true.
   */
  readonly isReady?: boolean
  /** Called with the response of the last request after the change has succeeded. */
  readonly onDone?: (response: unknown) => void
}

export function ReasonDialog(props: ReasonDialogProps): ReactNode {
  // The browser reports a close late, so the button may have opened the next dialog by then.
  const [openCount, setOpenCount] = useState(0)
  const [closedCount, setClosedCount] = useState(0)
  return (
    <>
      <Button
        type={props.isPrimary === true ? 'primary' : 'default'}
        disabled={props.isDisabled === true}
        aria-haspopup="dialog"
        onClick={() => {
          props.onOpen?.()
          setOpenCount(openCount + 1)
        }}
      >
        {props.action}
      </Button>
      {openCount > closedCount ? (
        <OpenDialog key={openCount} {...props} onClosed={() => setClosedCount(openCount)} />
      ) : null}
    </>
  )
}

function OpenDialog(props: ReasonDialogProps & { readonly onClosed: () => void }): ReactNode {
  const id = useId()
  const { t } = useMessages()
  const user = useUser()
  const requiredRole = leastRoleOf(props.api.contract.methods[props.method]!)
  const { action, subject, title = subject ? `${action} · ${subject}` : action } = props
  const dialog = useRef<HTMLDialogElement>(null)
  const setExpectedToEnd = useNoticeIfWithdrawn(t('reason.withdrawn', { title }))
  function close(): void {
    setExpectedToEnd(true)
    dialog.current?.close()
  }
  useLayoutEffect(() => {
    dialog.current?.showModal()
    // If the name is already filled in, the focus starts at the reason.
    dialog.current?.querySelector<HTMLElement>('input:invalid, textarea:invalid')?.focus()
  }, [])
  // After the browser's Back button, the same page may show another item, and pass its request.
  const address = useAddress()
  const [openedAt] = useState(address)
  useLayoutEffect(() => {
    if (address !== openedAt) dialog.current?.close()
  }, [address, openedAt])
  return (
    <dialog
      ref={dialog}
      aria-labelledby={id}
      onCancel={() => setExpectedToEnd(true)}
      onClose={props.onClosed}
    >
      <h2 id={id}>{title}</h2>
      {user === null || hasRole(user.role, requiredRole) ? (
        <>
          {props.children}
          <ReasonForm {...props} onClose={close} onSending={setExpectedToEnd} />
        </>
      ) : (
        <>
          <p role="alert">
            {t('role.tooLow', {
              name: user.name,
              role: t(`role.${user.role}`),
              least: t(`role.${requiredRole}`),
            })}
          </p>
          <div className="dialog-buttons">
            <Button onClick={close}>{t('common.cancel')}</Button>
          </div>
        </>
      )}
    </dialog>
  )
}

/**
 * A page removes the button of an action that is no longer possible, and the dialog with it. This
 * shows `notice` then, unless the operator has left the page or has caused the removal.
 */
function useNoticeIfWithdrawn(notice: string): (isExpectedToEnd: boolean) => void {
  const latest = useRef({ notice, isExpectedToEnd: false, isMounted: false })
  useEffect(() => void (latest.current.notice = notice), [notice])
  useEffect(() => {
    const [state, address] = [latest.current, location.hash]
    state.isMounted = true
    return () => {
      state.isMounted = false
      queueMicrotask(() => {
        if (!state.isMounted && !state.isExpectedToEnd && location.hash === address)
          showNotice(state.notice)
      })
    }
  }, [])
  return (isExpectedToEnd) => void (latest.current.isExpectedToEnd = isExpectedToEnd)
}

function ReasonForm(
  props: ReasonDialogProps & {
    readonly onClose: () => void
    readonly onSending: (isSending: boolean) => void
  },
): ReactNode {
  const { t } = useMessages()
  const translateMessage = useModuleMessage()
  const { api, method, request, action, onClose } = props
  const user = useUser()
  const defaultOperator = useAnswer(system, 'overview').data?.defaultOperator
  const [typed, setTyped] = useState(() => ({ by: readSetting('name') ?? '', why: '' }))
  const by = (user?.name ?? defaultOperator ?? typed.by).trim()
  const why = typed.why.trim()
  const asksReason = defaultOperator === undefined
  const form = useRef<HTMLFormElement>(null)
  const { send, review, isPending, error } = useAction(api, method, request, (response, sent) => {
    const next = props.nextRequest?.(response, sent)
    // Closing the dialog stops the action after the current page.
    return form.current === null ? undefined : next
  })
  const describe = (failure: Error): string =>
    failure instanceof ApiError
      ? capitalize(translateMessage({ module: api.module, message: failure.message }))
      : t('reason.unanswered')

  function submit(event: React.FormEvent): void {
    event.preventDefault()
    if (asksReason) writeSetting('name', by)
    props.onSending(true)
    send(
      { by, why },
      {
        onDone(response) {
          onClose()
          props.onDone?.(response)
        },
        onError(failure) {
          if (form.current === null) showNotice(`${action}: ${describe(failure)}`)
          else props.onSending(false)
        },
      },
    )
  }

  return (
    <form ref={form} onSubmit={submit}>
      {asksReason && <ReasonFields reason={typed} onChange={setTyped} />}
      {error === null ? null : (
        <p className="error-text" role="alert">
          {describe(error)}
        </p>
      )}
      {review && <Button onClick={review}>{t('reason.reviewed')}</Button>}
      <div className="dialog-buttons">
        <Button onClick={onClose}>{t('common.cancel')}</Button>
        <Button
          type="primary"
          htmlType="submit"
          loading={isPending}
          disabled={
            props.isReady === false ||
            review !== undefined ||
            (asksReason && (by === '' || why === ''))
          }
        >
          {props.confirmation ?? action}
        </Button>
      </div>
    </form>
  )
}

function ReasonFields(props: {
  readonly reason: Reason
  readonly onChange: (reason: Reason) => void
}): ReactNode {
  const { t } = useMessages()
  const { reason, onChange } = props
  const user = useUser()
  return (
    <>
      <label>
        <FieldName name={t('reason.by')} isRequired={user === null} />
        <Input
          required
          value={user?.name ?? reason.by}
          disabled={user !== null}
          maxLength={maxNameLength}
          autoComplete="name"
          onChange={({ target }) => onChange({ ...reason, by: target.value })}
        />
      </label>
      <label>
        <FieldName name={t('reason.why')} isRequired />
        <Input.TextArea
          required
          rows={2}
          value={reason.why}
          maxLength={maxReasonLength}
          onChange={({ target }) => onChange({ ...reason, why: target.value })}
        />
      </label>
      <p className="quiet">{t('reason.kept')}</p>
    </>
  )
}

function FieldName(props: { readonly name: string; readonly isRequired: boolean }): ReactNode {
  const { t } = useMessages()
  return (
    <span>
      {props.name}
      {props.isRequired ? <span className="quiet">{t('reason.required')}</span> : null}
    </span>
  )
}
