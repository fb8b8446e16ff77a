/** The images of the scenario, and how each is built. */
import { join } from 'node:path'
import { commandFile } from '@settee/test-support/process'
import manifest from '../../package.json' with { type: 'json' }
import { runCommand } from './command.ts'
import type { ImageBuild } from './images.ts'

export const repository: string = join(import.meta.dirname, '../../..')

/** The tag that the chart and the Kustomize folders expect. */
const imageTag = manifest.version
export const serverImage: string = `localhost/settee:${imageTag}`
export const runtimeImage: string = `localhost/settee-runtime:${imageTag}`
export const sidecarImage: string = `localhost/settee-sidecar:${imageTag}`
export const shopImage: string = `localhost/shop:${imageTag}`

/** The name that a kubelet gives the image in the manifest of the project `example`. */
const projectImage = 'docker.io/library/example:0.1.0'

/** Also creates a project with `settee init`, in `folder/example`. */
export async function listImageBuilds(folder: string): Promise<readonly ImageBuild[]> {
  const dockerfile = join(repository, 'deploy/Dockerfile')
  const sidecar = join(repository, 'deploy/sidecar')
  const fromServer = ['--build-arg', `SETTEE=${serverImage}`]
  const project = join(folder, 'example')
  await runCommand([process.execPath, commandFile, 'init', project])
  return [
    { name: serverImage, context: repository, dockerfile },
    { name: runtimeImage, context: repository, dockerfile, flags: ['--target', 'runtime'] },
    {
      name: sidecarImage,
      context: sidecar,
      dockerfile: join(sidecar, 'Dockerfile'),
      flags: fromServer,
    },
    {
      name: shopImage,
      context: join(repository, 'examples/shop'),
      dockerfile: join(import.meta.dirname, 'shop-image/Dockerfile'),
      flags: fromServer,
    },
    { name: projectImage, context: project, dockerfile: join(project, 'Dockerfile') },
  ]
}
