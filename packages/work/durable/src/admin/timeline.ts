/** Finds sagas or workflows for the timeline: by id, business key, attribute, or a part of the name. */
import { describeMoreMatches, hasPart, type TimelineEvent } from '@settee/boot/internal'
import { describeIncompleteSearch } from '@settee/boot/internal/archive'
import { attributeNamePattern, businessKeyTerm } from '@settee/scheduler/internal/histories'
import type { Firing } from '@settee/scheduler/internal/module'
import type { Instances, Service } from '../server/instances.ts'
import { listPageOf, splitName } from '../server/kind.ts'
import { findEnded, listInstances, type ListQuery } from './list.ts'
import { findLive, withHistory } from './lookup.ts'
import { defineService } from './services.ts'

type EventsOf = (firing: Firing, instances: Instances) => TimelineEvent[] | Promise<TimelineEvent[]>
type Filter = Pick<ListQuery, 'attributes' | 'attributeValue' | 'text'>

/** The maximum number of firings of one partition for each filter of a timeline. */
const maxFirings = 20

/** Returns the services that partitions run, and the hook `timeline` that calls them. */
export function defineTimeline(eventsOf: EventsOf): {
  readonly services: readonly Service[]
  readonly find: (instances: Instances, key: string, isLoose?: boolean) => Promise<TimelineEvent[]>
} {
  const exact = defineService('timeline', (instances, key: string) =>
    findExact(instances, key, eventsOf),
  )
  const loose = defineService('looseTimeline', (instances, key: string) =>
    findByFilters(instances, [{ text: key }, { attributeValue: key }], [], eventsOf),
  )
  return {
    services: [exact, loose],
    find: async (instances, key, isLoose) => [
      ...(await findInPartitions(instances, isLoose ? loose : exact, key)),
      ...describeDefinitions(instances, key),
    ],
  }
}

async function findExact(
  instances: Instances,
  key: string,
  eventsOf: EventsOf,
): Promise<TimelineEvent[]> {
  const { monitor } = instances
  const live = await findLive(monitor, monitor.jobs(), key)
  const page = await findEnded(instances, { name: '', id: key, limit: maxFirings }, [])
  const filters: Filter[] = [{ attributes: { [businessKeyTerm]: key } }]
  const [, name = '', value = ''] = /^([^=]+)=(.+)$/s.exec(key) ?? []
  if (attributeNamePattern.test(name)) filters.push({ attributes: { [name]: value } })
  return [
    ...(await findByFilters(instances, filters, [...page.items, ...live], eventsOf)),
    ...describeIncompleteSearch(page, monitor.kind.name, monitor.scheduler.now),
  ]
}

/** Returns the events of the matches, and of the firings that are `known` already. */
async function findByFilters(
  instances: Instances,
  filters: readonly Filter[],
  known: readonly Firing[],
  eventsOf: EventsOf,
): Promise<TimelineEvent[]> {
  const { monitor } = instances
  const firings = new Map(known.map((one) => [one.id, one]))
  let hasMore = false
  for (const filter of filters) {
    const query = { ...filter, name: '', limit: maxFirings, needsHistory: true }
    const { items, next } = await listInstances(instances, query)
    hasMore ||= next !== null
    for (const row of items.filter(({ id }) => !firings.has(id))) {
      const firing = await withHistory(monitor, row)
      if (firing !== undefined) firings.set(firing.id, firing)
    }
  }
  const events: TimelineEvent[] = []
  for (const firing of firings.values()) events.push(...(await eventsOf(firing, instances)))
  const { kind, scheduler } = monitor
  return hasMore
    ? [...events, describeMoreMatches(kind.name, listPageOf(kind), scheduler.now)]
    : events
}

function describeDefinitions({ monitor }: Instances, key: string): TimelineEvent[] {
  const { kind, scheduler } = monitor
  const names = new Set(monitor.jobs().map((job) => splitName(job).name))
  return [...names]
    .filter((name) => hasPart(name, key))
    .slice(0, maxFirings)
    .map((name) => ({
      at: scheduler.now,
      kind: 'definition',
      message: `the name of a ${kind.name}`,
      subject: name,
      why: '',
      values: {},
      page: listPageOf(kind, name),
    }))
}

/** Returns the events of all partitions, and an event for each one that has not answered. */
async function findInPartitions(
  instances: Instances,
  { name, run }: Service<string, TimelineEvent[]>,
  key: string,
): Promise<TimelineEvent[]> {
  const { kind, scheduler } = instances.monitor
  if (scheduler.peers === undefined) return run(instances, key)
  const call = { name, request: key }
  const { answers, missing } = await scheduler.peers.callEach<TimelineEvent[]>(kind.name, call)
  const gaps = missing.map(({ partition, message }) => ({
    at: scheduler.now,
    kind: 'untold',
    message: `the events of module "${kind.name}" in partition ${partition} could not be read`,
    subject: kind.name,
    why: `partition ${partition}: ${message}`,
    values: { partition },
    page: '/nodes',
  }))
  return [...answers.flatMap(({ response }) => response), ...gaps]
}
