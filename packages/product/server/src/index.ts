/** The control plane, which is an ordinary application. */
import { bootError, createApp, http, type App } from '@settee/boot/internal'
import { consoleDir } from '@settee/console/internal'
import { registryServices, services, standaloneClis } from './control-plane.ts'
import { version } from './version.ts'

export { registryServices, services, standaloneClis, version }

/** The options of {@link createControlPlane}. */
export interface ControlPlaneOptions {
  /** The folder for state, unless `--data` is given. Default: state is kept in memory only. */
  readonly dataDir?: string
  /** Runs only {@link registryServices}. Default: all services. */
  readonly only?: 'registry'
}

/**
 * Defines the control plane: all services, the HTTP API and the console in one process. The same
 * code runs in `settee dev`, in production and in tests; only the settings differ.
 */
export function createControlPlane({ only, ...options }: ControlPlaneOptions = {}): App {
  if (only !== undefined && only !== 'registry')
    throw bootError(
      'SETTEE_BOOT_BAD_OPTION',
      `only must be "registry", not ${JSON.stringify(only)}`,
    )
  return createApp({ name: 'settee', version, ...options })
    .use(only === undefined ? services : registryServices)
    .use(http({ port: 7091, siteDir: consoleDir, acceptsApplications: true }))
}
