/** Writes the files with which a new project is deployed. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createDockerfile, dockerignore } from './init-dockerfile.ts'
import { createKubernetesManifest } from './init-kubernetes.ts'
import type { Template } from './init-templates.ts'

export async function writeDeployment(
  folder: string,
  projectName: string,
  template: Template,
): Promise<void> {
  // An image's name has stricter rules for punctuation than a package's.
  const image = `${projectName.match(/[a-z0-9]+/g)!.join('-')}:0.1.0`
  await writeFile(join(folder, 'Dockerfile'), createDockerfile(template, image))
  await writeFile(join(folder, '.dockerignore'), dockerignore)
  await writeFile(join(folder, 'kubernetes.yaml'), createKubernetesManifest(template, image))
}
