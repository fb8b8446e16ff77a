/** `settee application`. */
import type { StageName } from '@settee/boot/internal'
import {
  formatAge,
  formatInstant,
  formatMs,
  formatPairs,
  paragraphs,
} from '@settee/boot/internal/cli'
import { renderFields, renderTable, section, type ModuleCli } from '@settee/boot/internal/cli'
import { oneLine, several } from '@settee/kit/internal'
import { labelOf, type ServiceSummary } from '@settee/registry/internal/api'
import { statusLabels } from '@settee/scheduler/internal/api'
import type { applicationApi, ApplicationDetail, ApplicationRow } from './api.ts'
import type { ApplicationStatus, InstanceView, VersionView } from './api.ts'

export const cli: ModuleCli<typeof applicationApi.methods> = {
  summary: 'Applications, their instances and what they run.',
  methods: {
    list: {
      render: ({ items, unreadable }) =>
        paragraphs(renderApplications(items), renderUnreadable(unreadable)),
    },
    show: {
      render: (view, { skip }) =>
        paragraphs(renderStatus(view, skip), renderWork(view), renderUnreadable(view.unreadable)),
    },
    instances: {
      render: (view, { skip }) =>
        paragraphs(renderStatus(view, skip), renderUnreadable(view.unreadable)),
    },
    startup: {
      render: ({ instance, durationMs, stages }) =>
        paragraphs(
          renderFields({ instance, total: formatMs(durationMs) }),
          renderTable(
            stages.flatMap((stage) => [
              { ...stage, stage: stage.name, name: '(all)', type: '' },
              ...stage.steps.map((step) => ({ ...step, stage: stage.name, omittedStepCount: 0 })),
            ]),
            {
              columns: {
                stage: (one) => stageLabels[one.stage] ?? one.stage,
                step: (one) => one.name,
                type: (one) => stepLabels[one.type] ?? one.type,
                begins: (one) => formatMs(one.offsetMs),
                takes: (one) => formatMs(one.durationMs),
              },
              footnote: (one) =>
                one.omittedStepCount > 0 &&
                `The ${one.omittedStepCount} fastest steps of "${stageLabels[one.stage] ?? one.stage}" are not shown.`,
            },
          ),
        ),
    },
    changes: {
      render: ({ items, unreadable }, { limit }) =>
        paragraphs(
          renderTable(items, {
            columns: {
              time: (one) => formatInstant(one.at),
              by: (one) => one.by,
              change: (one) => one.message,
              outcome: (one) => (one.outcome === 'underWay' ? 'in progress' : one.outcome),
              reason: (one) => one.why,
            },
            empty: 'No changes.',
          }),
          items.length === limit && `For older changes, add --before ${items.at(-1)!.id}.`,
          renderUnreadable(unreadable),
        ),
    },
  },
}

const stageLabels: Readonly<Record<string, string>> = {
  JvmStartingStage: 'load the program',
  EnvironmentPrepareStage: 'read the configuration',
  ApplicationContextPrepareStage: 'create modules',
  ApplicationContextLoadStage: 'recover the journal',
  ApplicationContextRefreshStage: 'start modules',
  ReadinessCheckStage: 'check readiness and open',
} satisfies Record<StageName, string>

const stepLabels: Readonly<Record<string, string>> = {
  Module: 'module',
  HealthChecker: 'check',
  ReadinessCheckCallback: 'open',
}

const stateLabels: Readonly<Record<InstanceView['state'], string>> = {
  ready: 'ready',
  notReady: 'not ready',
  registered: 'registered',
  connected: 'connected',
  lost: 'lost',
}

function renderApplications(rows: readonly ApplicationRow[]): string {
  return renderTable(rows, {
    columns: {
      application: (one) => one.application,
      namespace: (one) => one.namespace,
      instances: formatCounts,
      versions: (one) => one.versions.flatMap(({ version }) => version || []).join(', '),
      incidents: (one) => one.incidentCount || null,
      traffic: (one) => one.traffic && formatTraffic(one.traffic),
    },
    optional: ['traffic'],
    empty: 'No applications.',
  })
}

function formatCounts(counts: Omit<VersionView, 'version' | 'since'>): string {
  const { instanceCount, notReadyCount, drainedCount } = counts
  const remarks = [
    notReadyCount > 0 && `${notReadyCount} not ready`,
    drainedCount > 0 && `${drainedCount} drained`,
  ].filter(Boolean)
  return `${instanceCount}${remarks.length === 0 ? '' : ` (${remarks.join(', ')})`}`
}

function formatTraffic(traffic: NonNullable<ApplicationRow['traffic']>): string {
  const { windowMs, callCount, errorCount, p99Ms } = traffic
  const rate = Number(((60_000 * callCount) / Math.max(windowMs, 1)).toFixed(1))
  const percent = Number(((100 * errorCount) / callCount).toPrecision(2))
  return `${rate}/min, ${percent} % failed, p99 ${formatMs(p99Ms)}`
}

function renderStatus(view: ApplicationStatus & Partial<ApplicationDetail>, skip: number): string {
  const { application, namespace, versions, instances, traffic, settings } = view
  const nextSkip = skip + instances.length
  return paragraphs(
    renderFields({
      application,
      namespace,
      'other namespaces': view.otherNamespaces.join(', '),
      traffic: traffic && formatTraffic(traffic),
      settings:
        settings &&
        settings.version > 0 &&
        `version ${settings.version}, applied by ${settings.appliedCount} of ${several(settings.instanceCount, 'instance')}`,
    }),
    section('Incidents', view.incidents.map(({ message }) => `  ${oneLine(message)}`).join('\n')),
    section(
      'Versions',
      renderTable(versions.length > 1 ? versions : [], {
        columns: {
          version: (one) => one.version,
          instances: formatCounts,
          since: (one) => formatInstant(one.since),
        },
      }),
    ),
    section('Instances', renderInstances(instances)),
    nextSkip < view.instanceCount && `For more instances, add --skip ${nextSkip}.`,
  )
}

function renderInstances(instances: readonly InstanceView[]): string {
  return renderTable(instances, {
    columns: {
      address: (one) => one.address,
      state: (one) =>
        stateLabels[one.state] +
        (one.isDrained ? ', drained' : '') +
        (one.noCallsReason ? ', gets no calls' : ''),
      version: (one) => one.version,
      started: (one) => formatInstant(one.startedAt),
      id: (one) => (one.id === one.address ? null : one.id),
      zone: (one) => one.zone,
      labels: (one) => formatPairs(one.labels),
    },
    uncut: ['address', 'id'],
    optional: ['id', 'zone', 'labels'],
    note: ({ notReadyReasons, reportProblem }) =>
      reportProblem === ''
        ? notReadyReasons.map(({ message }) => message).join('; ')
        : `its last report is invalid: ${reportProblem}`,
    empty: '  none',
  })
}

function renderWork(view: ApplicationDetail): string {
  const renderServices = (services: readonly ServiceSummary[] | null): string =>
    renderTable(services ?? [], {
      columns: {
        service: (one) => labelOf(one.dataId, one),
        endpoints: (one) => one.endpointCount,
        drained: (one) => one.drainedCount || null,
        subscribers: (one) => one.subscriberCount,
      },
    })
  const consumers = renderTable(view.consumers ?? [], {
    columns: {
      topic: (one) => one.topic,
      group: (one) => one.group,
      lag: (one) => one.lag,
      oldest: (one) => (one.lag === 0 ? null : formatAge(one.lagMs)),
      dead: (one) => one.deadCount,
      consumers: (one) => one.consumerCount,
    },
  })
  const jobs = renderTable(view.jobs ?? [], {
    columns: {
      job: (one) => one.job,
      status: (one) => statusLabels[one.status],
      next: (one) => formatInstant(one.nextAt),
    },
  })
  const limits = renderTable(view.limits ?? [], {
    columns: {
      resource: (one) => one.resource,
      passed: (one) => one.passedCount,
      refused: (one) => one.refusedCount,
      'open breakers': (one) => one.openCount,
    },
  })
  return paragraphs(
    section('Contracts served', renderServices(view.served)),
    section('Contracts called', renderServices(view.called)),
    section('Consumers', consumers),
    section('Jobs', jobs),
    view.hasMoreJobs && 'The application may have more jobs. See settee job list.',
    section('Sagas', renderVersions('saga', view.sagas)),
    section('Workflows', renderVersions('workflow', view.workflows)),
    section('Limits (last ten seconds)', limits),
  )
}

function renderUnreadable(unreadable: ApplicationStatus['unreadable']): string {
  return unreadable
    .map(({ module, message }) =>
      oneLine(`This is incomplete, because the module "${module}" cannot be read: ${message}`),
    )
    .join('\n')
}

type Version = Pick<NonNullable<ApplicationDetail['sagas']>[number], 'version' | 'counts'>

function renderVersions<Noun extends string>(
  noun: Noun,
  rows: readonly (Version & Record<Noun, string>)[] | null,
): string {
  return renderTable(rows ?? [], {
    columns: {
      [noun]: (one) => one[noun],
      version: (one) => one.version,
      open: (one) => one.counts['open'],
      stuck: (one) => one.counts['stuck'],
    },
  })
}
