/** Connects a workflow to its children, which may be in other partitions. */
import { bootError } from '@settee/boot/internal'
import { isStartUnsent, type Identity } from '@settee/durable/internal/admin'
import { splitName, type Instances } from '@settee/durable/internal/server'
import { sleep, systemClock } from '@settee/kit/internal'
import { formatJobName, readRunFacts } from '@settee/scheduler/internal/module'
import type { Firing } from '@settee/scheduler/internal/module'
import type { Begin } from '../core/entries.ts'

/** A workflow that `parent` has tried to start. */
export interface Child extends Identity {
  readonly parent: Identity
}

const startTimeoutMs = 3000
const pollIntervalMs = 20

/** In an external workflow, a step that another application runs has a firing of its own. */
export function hasChild({ kind, target }: Begin): boolean {
  return kind === 'child' || (kind === 'step' && target !== undefined)
}

export function childOf({ job, key }: Firing, { target }: Begin): Child {
  const parent = { name: splitName(job).name, id: key }
  return { name: splitName({ name: target!.job }).name, id: target!.id, parent }
}

/** Another workflow may have taken the id that the parent wanted for its child. */
export function isChildOf({ history }: Firing, { name, id }: Identity): boolean {
  const { parent, entries } = history!
  if (readRunFacts(entries)?.requestHash !== undefined) return false
  return parent?.id === id && splitName({ name: parent.job }).name === name
}

/**
 * Call this in the parent's partition. A child whose start is still in the outbox would look absent,
 * and then start all the same.
 * @throws SETTEE_HTTP_UNAVAILABLE.
 */
export async function waitForStarts(
  instances: Instances,
  children: readonly Child[],
): Promise<void> {
  const untilMs = systemClock.monotonic() + startTimeoutMs
  for (const child of children) {
    while (isStartUnsent(instances, child)) {
      if (systemClock.monotonic() >= untilMs) throw unsentError(instances, child)
      await sleep(pollIntervalMs)
    }
  }
}

function unsentError({ monitor }: Instances, { name, id }: Child): Error {
  const [partition] = monitor.scheduler.peers!.listOwners(formatJobName('workflow', name), id)
  const message = `the start of the child "${name}" with id "${id}" has not reached partition ${partition} yet; repeat the request`
  return bootError('SETTEE_HTTP_UNAVAILABLE', message)
}
