/** What waits for a person: the cause, since when, and a button that leads to where it is settled. */
import type { Need } from '@settee/boot/api'
import { Button } from 'antd'
import type { ReactNode } from 'react'
import { system, useAnswer, useServerNow } from '../live/answers.ts'
import { useTell } from '../use-sections.ts'
import { useWords } from '../words/language.tsx'

export function NeedList({ needs }: { readonly needs: readonly Need[] }): ReactNode {
  const { t, format } = useWords()
  const tell = useTell()
  const now = useServerNow()
  return (
    <ul className="needs">
      {needs.map((need) => (
        <li key={need.id}>
          <div>
            <p>{tell(need, `need.${need.kind}`, need.values)}</p>
            <p className="quiet digits">
              {t('needs.since', { time: format.time(need.since, now) })} ·{' '}
              {t('needs.for', { duration: format.countdown(now - need.since) })}
            </p>
          </div>
          <Button href={`#${need.page}`}>{t('needs.settle')}</Button>
        </li>
      ))}
    </ul>
  )
}

/** Says needs again on the page where they are settled. */
export function NeedNotices({ fits }: { readonly fits: (need: Need) => boolean }): ReactNode {
  const tell = useTell()
  return (useAnswer(system, 'needs').data ?? []).filter(fits).map((need) => (
    <p key={need.id} className="toned-notice" data-tone="bad">
      {tell(need, `need.${need.kind}`, need.values)}
    </p>
  ))
}
