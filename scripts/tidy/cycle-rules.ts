/** The rule about cycles among source files. Imports of types and dynamic imports count too. */
import { posix } from 'node:path'
import { codeFiles, isTestFile, type Problem, type Repository } from './repository.ts'
import { importsOf } from './source-text.ts'

/** The files that each file imports. */
type Graph = ReadonlyMap<string, readonly string[]>

/**
 * No file imports itself, directly or through others.
 * Only relative imports are followed, because the rule about groups forbids cycles among packages.
 */
export function checkCycles(repository: Repository): Problem[] {
  const files = new Set(codeFiles(repository).filter((path) => !isTestFile(path)))
  const graph = new Map<string, string[]>()
  for (const path of files) {
    const targets = importsOf(repository.read(path)!)
      .filter(({ specifier }) => specifier.startsWith('.'))
      .map(({ specifier }) => posix.join(posix.dirname(path), specifier))
    graph.set(
      path,
      targets.filter((target) => files.has(target)),
    )
  }
  return findComponents(graph)
    .filter((component) => component.length > 1)
    .map((component) => describe(graph, component))
}

/** Tarjan's algorithm: each component is a largest set of files that all reach each other. */
function findComponents(graph: Graph): string[][] {
  const components: string[][] = []
  const indexes = new Map<string, number>()
  const stack: string[] = []
  const assigned = new Set<string>()
  /** Returns the lowest index that the file reaches among the files on the stack. */
  function visit(path: string): number {
    const index = indexes.size
    indexes.set(path, index)
    const height = stack.push(path) - 1
    let lowest = index
    for (const next of graph.get(path)!) {
      if (!assigned.has(next)) lowest = Math.min(lowest, indexes.get(next) ?? visit(next))
    }
    if (lowest === index) {
      const component = stack.splice(height)
      for (const member of component) assigned.add(member)
      components.push(component.toSorted())
    }
    return lowest
  }
  for (const path of graph.keys()) if (!indexes.has(path)) visit(path)
  return components
}

function describe(graph: Graph, component: readonly string[]): Problem {
  const [shortest] = component
    .map((path) => findShortestCycle(graph, path))
    .toSorted((a, b) => a.length - b.length)
  return `${component.length} files import each other, such as ${shortest!.join(' -> ')}`
}

/** Searches breadth first. `start` must be part of a cycle. */
function findShortestCycle(graph: Graph, start: string): string[] {
  const routes = new Map([[start, [start]]])
  for (const [path, route] of routes) {
    for (const next of graph.get(path)!) {
      if (next === start) return [...route, start]
      if (!routes.has(next)) routes.set(next, [...route, next])
    }
  }
  throw new Error(`${start} is not part of a cycle`)
}
