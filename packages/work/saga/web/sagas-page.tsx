/** The list of sagas, with the graph of the chosen definition, and their panel for an application. */
import { Found, linkTo, useAnswer, type PageProps } from '@settee/console/internal/web'
import { DefinitionsPage, InstanceList, VersionsPanel } from '@settee/durable/internal/web'
import type { KindView } from '@settee/durable/internal/web'
import type { ReactNode } from 'react'
import { groups, type SagaView } from '../src/api.ts'
import { sagas } from './api.ts'
import { Findings, Graph } from './graph.tsx'
import { pageMessages } from './page-messages.ts'
import { sagaSnippet } from './snippet.ts'

const kind: KindView = {
  name: 'saga',
  api: sagas,
  messages: pageMessages,
  groups,
  snippet: sagaSnippet,
}

/** The id of an archived saga may have been used again, so its link also has its start. */
const pageOf = ({ saga, id, isArchived, startedAt }: SagaView) =>
  linkTo('/sagas/:saga/:id', { saga, id, startedAt: isArchived ? startedAt : undefined })

export function SagasPage({ fields }: PageProps): ReactNode {
  const { saga = '', only } = fields
  // Keep the list short when the graph is shown below it.
  const limit = saga !== '' && only === undefined ? 10 : 50
  const list = <InstanceList kind={kind} fields={fields} limit={limit} pageOf={pageOf} />
  return (
    <DefinitionsPage kind={kind} fields={fields} list={list}>
      {saga === '' ? null : <Outline saga={saga} />}
    </DefinitionsPage>
  )
}

export function ApplicationPanel({ fields }: PageProps): ReactNode {
  return <VersionsPanel kind={kind} fields={fields} />
}

function Outline({ saga }: { readonly saga: string }): ReactNode {
  return (
    <Found query={useAnswer(sagas, 'definition', { saga })}>
      {(drawing) => (
        <>
          <Findings {...drawing} />
          <Graph drawing={drawing} />
        </>
      )}
    </Found>
  )
}
