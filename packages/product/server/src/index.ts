/** The control plane, which is an ordinary application. */
import { bootError, createApp, http, type App } from '@settee/boot/internal'
import { consoleDir } from '@settee/console/internal'
import {
  createCompat,
  createDeprecatedControlPlane,
  type ControlPlane,
  type DeprecatedOptions,
  type ServerConfig,
} from './compat/first-release.ts'
import { registryServices, services, standaloneClis } from './control-plane.ts'
import { version } from './version.ts'

export { serverErrors, serverSchema } from './compat/first-release.ts'
export { registryServices, services, standaloneClis, version, type ControlPlane, type ServerConfig }

/** The options of {@link createControlPlane}. */
export interface ControlPlaneOptions extends DeprecatedOptions {
  /** The folder for state, unless `--data` is given. Default: state is kept in memory only. */
  readonly dataDir?: string
  /** Runs only {@link registryServices}. Default: all services. */
  readonly only?: 'registry'
}

/** @deprecated Use `createControlPlane().start({ argv, onFailed })`. */
export function createControlPlane(
  options: DeprecatedOptions & { readonly config: ServerConfig },
): ControlPlane
/**
 * Defines the control plane: all services, the HTTP API and the console in one process. The same
 * code runs in `settee dev`, in production and in tests; only the settings differ.
 */
export function createControlPlane(options?: ControlPlaneOptions): App
export function createControlPlane(allOptions: ControlPlaneOptions = {}): App | ControlPlane {
  const { config: _config, consoleDir: _consoleDir, onFailed: _onFailed, ...rest } = allOptions
  const { only, ...options } = rest
  if (only !== undefined && only !== 'registry')
    throw bootError(
      'SETTEE_BOOT_BAD_OPTION',
      `only must be "registry", not ${JSON.stringify(only)}`,
    )
  const app = createApp({ name: 'settee', version, ...options })
  app.use(only === undefined ? services : registryServices)
  const compat = createCompat(allOptions)
  app.use(http({ port: 7091, siteDir: consoleDir, compat, acceptsApplications: true }))
  return createDeprecatedControlPlane(app, allOptions) ?? app
}
