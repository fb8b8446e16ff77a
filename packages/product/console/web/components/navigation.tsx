/**
 * The sections in groups. Those that nothing uses are folded away at the end. On a narrow screen the
 * navigation is one strip that scrolls horizontally.
 */
import { BellOutlined, DashboardOutlined, HistoryOutlined } from '@ant-design/icons'
import { useEffect, useRef, useState, type ReactNode } from 'react'
import { system, useAnswer } from '../live/answers.ts'
import { useLanguage, useMessages } from '../messages/language.tsx'
import { createTranslate } from '../messages/translate.ts'
import { navigationGroups, type NavigationGroup } from '../section-definition.ts'
import { homeOf } from '../sections.ts'
import { useSections } from '../use-sections.ts'
import { useUser } from '../use-user.ts'

interface Entry {
  readonly group: NavigationGroup | 'unused'
  readonly to: string
  readonly icon: ReactNode
  readonly label: string
  /** The number in the badge. */
  readonly count?: number | undefined
  readonly isCurrent: boolean
}

/** With more entries than this, each gets less room, so that all fit a height of 800 px. */
const maxRoomyEntries = 17

export function Navigation({ pattern = '' }: { readonly pattern: string | undefined }): ReactNode {
  const { t } = useMessages()
  const entries = useEntries(pattern)
  const groups = Map.groupBy(entries, ({ group }) => group)
  const unused = groups.get('unused') ?? []
  const [isUnfolded, setUnfolded] = useState(false)
  // The current section stays visible while the others are folded away.
  const shownUnused = unused.filter(({ isCurrent }) => isUnfolded || isCurrent)
  const shownCount = entries.length - unused.length + shownUnused.length
  const element = useRef<HTMLElement>(null)
  // The badge and the sections in use arrive later than the page, and move the current link.
  const layout = entries.map(({ group, label, count }) => `${group} ${label} ${!count}`).join()
  useEffect(() => {
    const nav = element.current!
    const observer = new ResizeObserver(() => reveal(nav))
    observer.observe(nav)
    return () => observer.disconnect()
  }, [pattern, layout])
  return (
    <nav
      ref={element}
      aria-label={t('app.navigation')}
      data-compact={shownCount > maxRoomyEntries || undefined}
    >
      {navigationGroups.map((group) => (
        <Group
          key={group}
          title={group === 'top' ? undefined : t(`group.${group}`)}
          entries={groups.get(group) ?? []}
        />
      ))}
      {unused.length > 0 && (
        <button type="button" aria-expanded={isUnfolded} onClick={() => setUnfolded(!isUnfolded)}>
          {t('group.unused', { count: unused.length })}
        </button>
      )}
      <Group title={undefined} entries={shownUnused} />
    </nav>
  )
}

/** `scrollIntoView` would also move the place from which the Tab key starts. */
function reveal(nav: HTMLElement): void {
  const link = nav.querySelector('[aria-current]')?.getBoundingClientRect()
  if (link === undefined) return
  const { right, bottom } = nav.getBoundingClientRect()
  // The start of the next link shows that there are more.
  nav.scrollBy(link.right + 40 - right, link.bottom - bottom)
}

function useEntries(pattern: string): readonly Entry[] {
  const { t } = useMessages()
  const { language } = useLanguage()
  const { incidentCount, unusedModules } = useAnswer(system, 'overview').data ?? {}
  const [sections, user] = [useSections(), useUser()]
  const entryOf = (group: Entry['group'], to: string, icon: ReactNode, label: string): Entry => ({
    group,
    to,
    icon,
    label,
    isCurrent: to === pattern,
  })
  return [
    entryOf('top', '/', <DashboardOutlined />, t('overview.nav')),
    { ...entryOf('top', '/incidents', <BellOutlined />, t('incidents.nav')), count: incidentCount },
    ...sections
      .filter(({ Entrance }) => !Entrance)
      .map((one): Entry => ({
        group: unusedModules?.includes(one.api.module) ? 'unused' : (one.group ?? 'operations'),
        to: homeOf(one),
        icon: one.icon,
        label: createTranslate(one.messages, language)('nav'),
        isCurrent: pattern in one.pages,
      })),
    entryOf('operations', '/changes', <HistoryOutlined />, t('changes.nav')),
    ...sections.flatMap((one) =>
      one.Entrance && user
        ? entryOf('operations', homeOf(one), one.icon, `${user.name} · ${t(`role.${user.role}`)}`)
        : [],
    ),
  ]
}

function Group(props: {
  readonly title: string | undefined
  readonly entries: readonly Entry[]
}): ReactNode {
  const { format } = useMessages()
  const { title, entries } = props
  if (entries.length === 0) return null
  return (
    <>
      {title && <p>{title}</p>}
      {entries.map(({ to, icon, label, count, isCurrent }) => (
        <a key={to} href={`#${to}`} aria-current={isCurrent ? 'page' : undefined}>
          <span aria-hidden="true">{icon}</span>
          <span className="nav-label">{label}</span>
          {count ? <strong className="badge">{format.count(count)}</strong> : null}
        </a>
      ))}
    </>
  )
}
