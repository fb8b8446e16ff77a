/** Replays the open workflows of a control plane against the files of `settee workflow check`. */
import { resolve } from 'node:path'
import type { ApiClient } from '@settee/boot/internal/cli'
import { importSource } from '@settee/durable/internal/cli'
import { parseFullName } from '@settee/durable/internal/text'
import { messageOf, several } from '@settee/kit/internal'
import { workflowApi, type HistoryPart } from '../api.ts'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import { badOption } from '../errors.ts'
import { checkHistory } from '../runner/index.ts'

type Version = Record<'workflow' | 'version', string>

export interface Checked {
  readonly workflows: (Version & { checkedCount: number })[]
  /** `key` is the operation at which the code and the history differ, if that is known. */
  readonly misfits: (Version & Record<'id' | 'key' | 'kind' | 'message', string>)[]
  /** One message for each file, version or workflow that could not be checked. */
  readonly unchecked: string[]
}

/** The files are imported, so their top-level code runs. No step and no `using` is called. */
export async function checkFiles(files: readonly string[], client: ApiClient): Promise<Checked> {
  const result: Checked = { workflows: [], misfits: [], unchecked: [] }
  const exported = await importWorkflows(files, result.unchecked)
  if (exported.size === 0) return result
  const definitions = await client.call(workflowApi.methods.definitions)
  const openCounts = new Map(
    definitions.map((one) => [`${one.workflow}@${one.version}`, one.counts['open']!]),
  )
  for (const [fullName, workflow] of exported) {
    const totals = { workflow: workflow.name, version: workflow.version, checkedCount: 0 }
    result.workflows.push(totals)
    if (!openCounts.get(fullName)) continue
    try {
      for await (const history of fetchHistories(client, fullName))
        totals.checkedCount += Number(await checkOne(workflow, history, result))
    } catch (error) {
      result.unchecked.push(`the rest of ${fullName}: ${messageOf(error)}`)
    }
  }
  const names = new Set(exported.values().map(({ name }) => name))
  for (const [fullName, count] of openCounts) {
    if (count === 0 || exported.has(fullName) || !names.has(parseFullName(fullName).name)) continue
    result.unchecked.push(
      `${fullName} has ${several(count, 'open workflow')}, but the files do not export that version`,
    )
  }
  return result
}

/**
 * Returns the workflows by `NAME@VERSION`. It recognises them by their properties, because a file
 * may load a different installation of this package.
 */
async function importWorkflows(
  files: readonly string[],
  unchecked: string[],
): Promise<Map<string, InternalWorkflow>> {
  const workflows = new Map<string, InternalWorkflow>()
  for (const file of files) {
    try {
      const found = Object.values((await importSource(resolve(file), badOption)) as object)
        .flat()
        .filter(isWorkflow)
      if (found.length === 0) unchecked.push(`${file}: the file exports no workflow`)
      for (const workflow of found) {
        const fullName = `${workflow.name}@${workflow.version}`
        if ((workflows.get(fullName) ?? workflow) === workflow) workflows.set(fullName, workflow)
        else unchecked.push(`${file}: a second definition of ${fullName}`)
      }
    } catch (error) {
      unchecked.push(messageOf(error))
    }
  }
  return workflows
}

function isWorkflow(value: unknown): value is InternalWorkflow {
  const { name, version, run, usesOf } = (value ?? {}) as Partial<InternalWorkflow>
  return [name, version].every((one) => typeof one === 'string') && !!run && !!usesOf
}

/** Joins the parts of each history. It omits a workflow that has ended between two pages. */
async function* fetchHistories(client: ApiClient, workflow: string): AsyncGenerator<HistoryPart> {
  let parts: HistoryPart[] = []
  let after: string | undefined
  do {
    const page = await client.call(workflowApi.methods.histories, {
      workflow,
      ...(after && { after }),
    })
    for (const part of page.parts) {
      parts = part.run === parts[0]?.run ? [...parts, part] : [part]
      if (!part.isLast) continue
      const [entries, signals] = [
        parts.flatMap((one) => one.entries),
        parts.flatMap((one) => one.signals),
      ]
      yield { ...parts[0]!, entries, signals, problem: part.problem }
    }
    after = page.next ?? undefined
  } while (after !== undefined)
}

/** Returns false if the history could not be checked. */
async function checkOne(
  workflow: InternalWorkflow,
  history: HistoryPart,
  result: Checked,
): Promise<boolean> {
  const { name, version } = workflow
  const { id, run, payload = '' } = history
  let reason = history.problem
  try {
    const problem = reason ? undefined : await checkHistory(workflow, { ...history, payload })
    if (problem?.kind === 'format') reason = problem.message
    else if (problem !== undefined) {
      const { key, kind = 'mismatch', message } = problem
      result.misfits.push({ workflow: name, version, id, key, kind, message })
    }
  } catch (error) {
    reason = messageOf(error)
  }
  if (reason !== undefined)
    result.unchecked.push(`${name}@${version} ${id ? JSON.stringify(id) : `run ${run}`}: ${reason}`)
  return reason === undefined
}
