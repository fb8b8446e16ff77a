/**
 * The layout of every page: search, navigation, live indicator, language switch and stale-data
 * notice.
 */
import { TranslationOutlined } from '@ant-design/icons'
import { Button } from 'antd'
import { Suspense, useEffect, useRef, type ReactNode } from 'react'
import { latePage } from '../late-page.ts'
import { system, useAnswer } from '../live/answers.ts'
import { useLive } from '../live/live.tsx'
import { useAddress } from '../use-address.ts'
import { UserContext, useLoggedInUser } from '../use-user.ts'
import { useSections } from '../use-sections.ts'
import { useLanguage, useMessages } from '../messages/language.tsx'
import { Brand } from './brand.tsx'
import { FindField } from './find-field.tsx'
import { LiveIndicator } from './live-indicator.tsx'
import { Navigation } from './navigation.tsx'
import { PageGuard } from './page-guard.tsx'
import { PassingNotice } from './passing-notice.tsx'
import { StaleNotice } from './stale-notice.tsx'

const TokenForm = latePage(async () => (await import('./token-form.tsx')).TokenForm)

export function Shell(props: {
  /** The pattern of the current page; undefined if no page matches. */
  readonly pattern: string | undefined
  readonly children: ReactNode
}): ReactNode {
  const { t } = useMessages()
  const { connection, refusal } = useLive()
  // The overview is queried here, so that the event stream has a topic to subscribe to even while
  // no page is shown.
  const { data } = useAnswer(system, 'overview')
  const main = useFocusOnChange()
  const isStale = connection.phase === 'waiting'
  const needsToken = refusal?.status === 401
  // Under a path of an application, that application may name the user.
  const mayHaveUser = data?.hasLogin === true || location.pathname !== '/'
  const user = useLoggedInUser(mayHaveUser && connection.phase === 'live')
  const LoginPage = useSections().find((section) => section.Entrance)?.Entrance
  const Entrance = (refusal?.code === 'SETTEE_HTTP_LOGIN_NEEDED' && LoginPage) || TokenForm
  return (
    <UserContext value={user}>
      <div className="shell">
        <a className="skip-link" href="#main" onClick={(event) => focusMain(event, main.current)}>
          {t('app.skip')}
        </a>
        <header className="shell-side">
          <Brand />
          {needsToken ? null : (
            <>
              <FindField />
              <Navigation pattern={props.pattern} />
            </>
          )}
          <div className="shell-tools">
            {needsToken ? null : <LiveIndicator />}
            <LanguageSwitch />
          </div>
        </header>
        <main id="main" ref={main} tabIndex={-1} data-stale={isStale || undefined}>
          {needsToken ? (
            <PageGuard>
              <Suspense>
                <Entrance fields={{}} />
              </Suspense>
            </PageGuard>
          ) : (
            <>
              <div className="page">{props.children}</div>
              <PassingNotice />
              <StaleNotice />
            </>
          )}
        </main>
      </div>
    </UserContext>
  )
}

function LanguageSwitch(): ReactNode {
  const { t } = useMessages()
  const { language, setLanguage } = useLanguage()
  return (
    <Button
      type="text"
      size="small"
      icon={<TranslationOutlined />}
      aria-label={`${t('app.language')}: ${t('app.languageHint')}`}
      lang={language === 'zh' ? 'en' : 'zh-CN'}
      onClick={() => setLanguage(language === 'zh' ? 'en' : 'zh')}
    >
      {t('app.language')}
    </Button>
  )
}

/**
 * After a change of page, moves the focus and the scroll position to the top of the content, so
 * that screen readers and the Tab key start there.
 */
function useFocusOnChange(): React.RefObject<HTMLElement | null> {
  // A change of the query, such as a filter, is not a change of page.
  const [page] = useAddress().split('?', 1)
  const main = useRef<HTMLElement>(null)
  const shownPage = useRef(page)
  useEffect(() => {
    if (shownPage.current === page) return
    shownPage.current = page
    main.current?.focus({ preventScroll: true })
    scrollTo({ top: 0 })
  }, [page])
  return main
}

function focusMain(event: React.MouseEvent, main: HTMLElement | null): void {
  // The hash is the address of the page, so the anchor must not change it.
  event.preventDefault()
  main?.focus()
}
