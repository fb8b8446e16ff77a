/** What needs a person, said again on the page where it is settled. */
import { system, useAnswer, useTell } from '@settee/console/web'
import type { ReactNode } from 'react'

/** Without a topic: those of the queue as a whole. */
export function Notices(props: { readonly topic?: string; readonly group?: string }): ReactNode {
  const tell = useTell()
  return (useAnswer(system, 'needs').data ?? [])
    .filter(({ module }) => module === 'mq')
    .filter(({ values: { topic, group } }) => topic === props.topic && group === props.group)
    .map((need) => (
      <p key={need.id} className="mq-notice" data-tone="bad">
        {tell(need, `need.${need.kind}`, need.values)}
      </p>
    ))
}
