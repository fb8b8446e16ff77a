/** Names the applications of a new project after the project. */
// tidy: decodes its own files
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Template } from './init-templates.ts'

/** With a service's suffix, this stays within the 52 characters of a StatefulSet's name. */
const maxNameLength = 40

/** The result also names a Kubernetes Service, so it is a DNS label that begins with a letter. */
export function toApplicationName(projectName: string): string {
  const words = projectName.match(/[a-z0-9]+/g)!.join('-')
  return (/^\d/.test(words) ? `app-${words}` : words).slice(0, maxNameLength).replace(/-$/, '')
}

/**
 * Writes the names into the copied sources, and returns the template with those names. A single
 * service gets `name`, and each of several gets `name` before its own.
 */
export async function nameApplications(
  folder: string,
  name: string,
  template: Template,
): Promise<Template> {
  const services = []
  for (const service of template.services) {
    const newName = template.services.length === 1 ? name : `${name}-${service.name}`
    const path = join(folder, service.nameFile)
    const source = await readFile(path, 'utf8')
    const oldName = new RegExp(String.raw`(?<=\(\{\s+name: )'${service.name}'`)
    await writeFile(path, source.replace(oldName, `'${newName}'`))
    services.push({ ...service, name: newName })
  }
  return { ...template, services }
}
