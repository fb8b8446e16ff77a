/** Loads and checks the files given to `settee saga check`. */
import { relative, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { importSource } from '@settee/durable/internal/cli'
import { badOption } from '@settee/durable/internal/core'
import { dataFormatOf, messageOf } from '@settee/kit/internal'
import type { Saga } from './client/define.ts'
import { checkSaga, type Finding } from './core/check.ts'
import type { Graph } from './core/graph.ts'
import type { Definition } from './seata/definition.ts'
import { readDefinition, sagaOf } from './seata/state-machine.ts'

/** The result of {@link checkFiles}. */
export interface Checked {
  /** Positions are relative to the working directory. */
  readonly sagas: { name: string; version: string; findings: Finding[] }[]
  /** One message with position and reason for each file that cannot be checked. */
  readonly refusals: string[]
}

/**
 * Checks two kinds of files: state machines in JSON or YAML, which may call each other, and modules
 * that export sagas. Modules are imported, so their top-level code runs, but no saga step is run.
 */
export async function checkFiles(files: readonly string[]): Promise<Checked> {
  const refusals = new Set<string>()
  const graphs = new Set<Graph>()
  const machines: Definition[] = []
  const addRefusal = (error: unknown) => refusals.add(relativizePath(messageOf(error)))
  for (const file of new Set(files.map((one) => resolve(one)))) {
    try {
      if (dataFormatOf(file) !== undefined) machines.push(readDefinition(pathToFileURL(file)))
      else for (const graph of await importGraphs(file)) graphs.add(graph)
    } catch (error) {
      addRefusal(error)
    }
  }
  for (const machine of machines) {
    try {
      graphs.add(sagaOf(machine, machines).graph)
    } catch (error) {
      addRefusal(error)
    }
  }
  const sagas = [...graphs].map((graph) => ({
    name: graph.name,
    version: graph.version,
    findings: checkSaga(graph).map((one) => ({ ...one, position: relativizePath(one.position) })),
  }))
  return { sagas, refusals: [...refusals] }
}

/**
 * Recognises sagas by their properties and not by their class, because the module may load a
 * different installation of this package.
 */
async function importGraphs(file: string): Promise<Graph[]> {
  const moduleExports = (await importSource(file, badOption)) as Record<
    string,
    Partial<Saga> | undefined
  >
  const graphs = Object.values(moduleExports).flatMap((one) => (one?.usesOf && one.graph) ?? [])
  if (graphs.length === 0) throw badOption(`${file}: the file exports no saga`)
  return graphs
}

/** Makes the path or URL at the start of a text relative to the working directory. */
function relativizePath(text: string): string {
  return text.replace(/^.+?(?=:[\d ])/, (path) =>
    relative('', path.startsWith('file:') ? fileURLToPath(path) : path),
  )
}
