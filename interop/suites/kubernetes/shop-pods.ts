/** The Deployments of the shop's services, connected to a release as the chart's notes describe. */
import { shopImage } from './image-builds.ts'
import { apply, kubectl, listPods, waitUntil } from './kubectl.ts'
import type { Release } from './release.ts'

export const shopNamespace = 'store'

/** @param variables the service's own. */
export async function deployService(
  name: string,
  release: Release,
  variables: Readonly<Record<string, string>>,
): Promise<void> {
  const labels = { app: name, part: 'shop' }
  const all = { ...release.applicationVariables, SETTEE_CONFIG_COPY_DIR: '/cache', ...variables }
  const container = {
    name,
    image: shopImage,
    args: [`${name}.ts`],
    env: Object.entries(all).map(([key, value]) => ({ name: key, value })),
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    volumeMounts: [
      { name: 'tls', mountPath: '/etc/settee/tls' },
      { name: 'token', mountPath: '/etc/settee/token' },
      { name: 'cache', mountPath: '/cache' },
    ],
  }
  const spec = {
    enableServiceLinks: false,
    securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container],
    volumes: [
      { name: 'tls', secret: { secretName: `${name}-${release.name}-tls` } },
      { name: 'token', secret: { secretName: `${name}-settee-token` } },
      { name: 'cache', emptyDir: {} },
    ],
  }
  await apply({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, namespace: shopNamespace, labels },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  })
}

/** Stops the services gracefully, and waits until their pods are gone. */
export async function removeServices(names: readonly string[]): Promise<void> {
  await kubectl('-n', shopNamespace, 'delete', 'deployment', '--ignore-not-found', ...names)
  await waitUntil('the services have stopped', async () => {
    return (await listPods(shopNamespace, `app in (${names.join()})`)).length === 0
  })
}
