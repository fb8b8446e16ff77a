/** The page that lists the leader, the followers and the lost nodes. */
import {
  Breakable,
  EmptyState,
  Facts,
  Label,
  Loaded,
  IncidentNotices,
  NodesPanels,
} from '@settee/console/internal/web'
import { PageHead, Panel, ReasonDialog, RecordTable } from '@settee/console/internal/web'
import { useAnswer, useServerNow, useMessages, type Column } from '@settee/console/internal/web'
import { useEffect, type ReactNode } from 'react'
import type { NodeRow, Nodes, RaftView } from '../src/api.ts'
import { cluster } from './api.ts'
import { pageMessages } from './page-messages.ts'

const tones = {
  leader: 'good',
  follower: 'calm',
  learner: 'waiting',
  lost: 'bad',
  unreachable: 'bad',
} as const
/**
 * Live events need a leader. After this long without an event, the page polls the node directly, in
 * ms.
 */
const pollAfterMs = 3000

export function NodesPage(): ReactNode {
  const { t } = useMessages(pageMessages)
  const query = useAnswer(cluster, 'nodes')
  const { refetch, data } = query
  const lastEventAt = useServerNow()
  const isCluster = Boolean(data?.journal)
  useEffect(() => {
    if (!isCluster) return
    const timer = setInterval(() => void refetch(), pollAfterMs)
    return () => clearInterval(timer)
  }, [refetch, isCluster, lastEventAt])
  return (
    <>
      <PageHead title={t('nav')} {...(isCluster && { hint: t('hint') })} />
      <Loaded query={query}>
        {(view) =>
          isCluster ? (
            <NodeList {...view} />
          ) : (
            <EmptyState title={t('lone')} hint={t('loneHint')}>
              <code>settee server --journal postgres://… --data DIR</code>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  )
}

function NodeList({ nodes, journal, epoch, seenBy, isSingle, raft }: Nodes): ReactNode {
  const { t } = useMessages(pageMessages)
  const hasLeader = nodes.some(({ role }) => role === 'leader')
  const hasFitFollower = nodes.some(({ role, problem }) => role === 'follower' && problem === '')
  const unusedKeys = [
    nodes.every(({ tokens }) => !tokens || tokens === 'none') && 'tokens',
    nodes.every(({ certificateExpiresAt }) => !certificateExpiresAt) && 'certificate',
  ]
  const columns = useColumns(hasFitFollower).filter(({ key }) => !unusedKeys.includes(key))
  return (
    <>
      <IncidentNotices fits={({ module }) => module === cluster.module} />
      {hasLeader && (hasFitFollower || isSingle) ? null : (
        <p className="toned-notice" data-tone={hasLeader ? 'waiting' : 'bad'}>
          {t(hasLeader ? 'noSpare' : 'noLeader')}
        </p>
      )}
      <div className="panel">
        <RecordTable
          label={t('nav')}
          columns={columns}
          rows={nodes}
          rowKey={(one) => one.address}
        />
      </div>
      {raft === undefined ? null : <RaftMembers {...raft} />}
      <NodesPanels />
      <Panel title={t('journal')}>
        <Facts
          facts={[
            [t(raft ? 'address' : 'database'), <Breakable key="journal" text={journal!} />],
            [t('epoch'), epoch || null],
            [t('seenBy'), seenBy],
          ]}
        />
      </Panel>
    </>
  )
}

function RaftMembers({ members, problem }: RaftView): ReactNode {
  const { t } = useMessages(pageMessages)
  const columns: readonly Column<RaftView['members'][number]>[] = [
    {
      key: 'name',
      title: t('member'),
      place: 'lead',
      render: ({ name }) => <strong>{name}</strong>,
    },
    {
      key: 'role',
      title: t('role'),
      place: 'mark',
      render({ role, isReachable }) {
        const shown = isReachable ? role : 'unreachable'
        return <Label tone={tones[shown]}>{t(shown)}</Label>
      },
    },
    { key: 'address', title: t('address'), render: ({ address }) => <Breakable text={address} /> },
    { key: 'lag', title: t('entriesBehind'), align: 'end', render: ({ lag }) => lag },
  ]
  return (
    <Panel title={t('members')}>
      {problem === '' ? null : (
        <p className="toned-notice" data-tone="bad">
          {t.text(problem)}
        </p>
      )}
      <RecordTable
        label={t('members')}
        columns={columns}
        rows={members}
        rowKey={({ name, address, role }) => `${name} ${address} ${role}`}
      />
    </Panel>
  )
}

function useColumns(hasFitFollower: boolean): readonly Column<NodeRow>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'address',
      title: t('address'),
      place: 'lead',
      render: ({ address, problem }) => (
        <span className="stacked">
          <strong className="breakable">{address}</strong>
          {problem === '' ? null : <span className="quiet">{t.text(problem)}</span>}
        </span>
      ),
    },
    {
      key: 'role',
      title: t('role'),
      place: 'mark',
      render: ({ role }) => <Label tone={tones[role]}>{t(role)}</Label>,
    },
    { key: 'version', title: t('version'), render: ({ version }) => version || null },
    { key: 'lag', title: t('lag'), align: 'end', render: ({ lag }) => lag },
    { key: 'since', title: t('since'), render: ({ since }) => format.time(since, now) },
    {
      key: 'freeBytes',
      title: t('freeBytes'),
      align: 'end',
      render: ({ freeBytes }) => (freeBytes === null ? null : format.bytes(freeBytes)),
    },
    {
      key: 'tokens',
      title: t('tokens'),
      render: ({ tokens }) => (tokens === 'none' ? null : tokens),
    },
    {
      key: 'certificate',
      title: t('certificate'),
      render: ({ certificateExpiresAt: at }) => at && new Date(at).toISOString().slice(0, 10),
    },
    {
      key: 'action',
      title: t('action'),
      place: 'wide',
      isObvious: true,
      render({ role, address }) {
        if (role !== 'leader' && role !== 'lost') return null
        const method = role === 'leader' ? 'stepDown' : 'forget'
        return (
          <ReasonDialog
            key={method}
            api={cluster}
            method={method}
            request={{ address }}
            action={t(method)}
            title={`${t(method)} · ${address}`}
            isDisabled={role === 'leader' && !hasFitFollower}
          >
            <p>{t(`${method}Hint`)}</p>
          </ReasonDialog>
        )
      },
    },
  ]
}
