/** Renders the `NodesPanel` of each section. A panel that fails does not hide the others. */
import { Suspense, type ReactNode } from 'react'
import { useSections } from '../use-sections.ts'
import { PageGuard } from './page-guard.tsx'

export function NodesPanels(): ReactNode {
  return useSections().map(({ api, NodesPanel }) =>
    NodesPanel === undefined ? null : (
      <PageGuard key={api.module}>
        <Suspense>
          <NodesPanel fields={{}} />
        </Suspense>
      </PageGuard>
    ),
  )
}
