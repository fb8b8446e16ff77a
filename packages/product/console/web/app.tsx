/** The root component: theme, language, live state, and routing. */
import { QueryClientProvider } from '@tanstack/react-query'
import { ConfigProvider } from 'antd'
import { Suspense, useLayoutEffect, useMemo, useState, useSyncExternalStore } from 'react'
import type { ComponentType, ReactNode } from 'react'
import { readAddress } from './address.ts'
import { PageSkeleton } from './components/load-state.tsx'
import { PageGuard } from './components/page-guard.tsx'
import { Shell } from './components/shell.tsx'
import { createQueryClient, system, useAnswer } from './live/answers.ts'
import { latePage, loadLatePages } from './late-page.ts'
import { LiveProvider, useLive } from './live/live.tsx'
import { IncidentsPage } from './pages/incidents.tsx'
import { NotFoundPage } from './pages/not-found.tsx'
import { OverviewPage } from './pages/overview.tsx'
import type { PageProps, Section } from './section-definition.ts'
import { createTheme } from './theme.ts'
import { useAddress } from './use-address.ts'
import { SectionsContext } from './use-sections.ts'
import { LanguageProvider } from './messages/language.tsx'
import { setFlagsPrefixed } from './messages/translate.ts'

const builtInPages: Readonly<Record<string, ComponentType<PageProps>>> = {
  '/': OverviewPage,
  '/incidents': IncidentsPage,
  '/changes': latePage(async () => (await import('./pages/changes.tsx')).ChangesPage),
  '/find': latePage(async () => (await import('./pages/find.tsx')).FindPage),
}

export function App({ sections }: { readonly sections: readonly Section[] }): ReactNode {
  const [client] = useState(createQueryClient)
  return (
    <QueryClientProvider client={client}>
      <LanguageProvider>
        <ThemeProvider>
          <LiveProvider>
            <RunningSections sections={sections} />
          </LiveProvider>
        </ThemeProvider>
      </LanguageProvider>
    </QueryClientProvider>
  )
}

/** Omits the sections of modules that the control plane does not run. */
function RunningSections({ sections }: { readonly sections: readonly Section[] }): ReactNode {
  const { modules, isEmbedded = false } = useAnswer(system, 'overview').data ?? {}
  const names = modules?.join(' ')
  // It arrives with the names, which render the pages again.
  setFlagsPrefixed(isEmbedded)
  const running = useMemo(
    () => sections.filter(({ api }) => names?.split(' ').includes(api.module) ?? true),
    [sections, names],
  )
  // The overview changes every second, which must not render the pages again.
  return useMemo(
    () => (
      <SectionsContext value={running}>
        <Pages sections={running} />
      </SectionsContext>
    ),
    [running],
  )
}

function Pages({ sections }: { readonly sections: readonly Section[] }): ReactNode {
  const address = useAddress()
  const { phase } = useLive().connection
  useLayoutEffect(() => {
    if (phase === 'live') loadLatePages()
  }, [phase])
  const pages = Object.entries(
    Object.assign({}, builtInPages, ...sections.map(({ pages }) => pages)),
  )
  const [matchedPage] = pages.flatMap(([pattern, Page]) => {
    const fields = readAddress(pattern, address)
    return fields === undefined ? [] : [{ pattern, fields, Page: Page as ComponentType<PageProps> }]
  })
  return (
    <Shell pattern={matchedPage?.pattern}>
      <PageGuard>
        {matchedPage === undefined ? (
          <NotFoundPage path={address} />
        ) : (
          <Suspense fallback={<PageSkeleton />}>
            <matchedPage.Page fields={matchedPage.fields} />
          </Suspense>
        )}
      </PageGuard>
    </Shell>
  )
}

function ThemeProvider(props: { readonly children: ReactNode }): ReactNode {
  const isDark = useSyncExternalStore(watchColorScheme, () => colorScheme.matches)
  const theme = useMemo(() => createTheme(isDark, hasMotion), [isDark])
  return (
    <ConfigProvider theme={theme} button={{ autoInsertSpace: false }}>
      {props.children}
    </ConfigProvider>
  )
}

const hasMotion = !matchMedia('(prefers-reduced-motion: reduce)').matches
const colorScheme = matchMedia('(prefers-color-scheme: dark)')

function watchColorScheme(onChange: () => void): () => void {
  colorScheme.addEventListener('change', onChange)
  return () => colorScheme.removeEventListener('change', onChange)
}
