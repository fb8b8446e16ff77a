/** The environment variables that connect a service to the control plane of `settee dev`. */
import { delimiter, dirname, join, resolve } from 'node:path'
import type { RunningApp } from '@settee/boot/internal'
import { environmentName, Secret } from '@settee/kit/internal'

/** The settings of the control plane that its clients need too. */
const sharedKeys = ['token', 'token-file', 'tls.ca', 'tls.cert', 'tls.key', 'tls.name']

export function createEnvironment(controlPlane: RunningApp, root: string): NodeJS.ProcessEnv {
  // The inherited variables configure the control plane. A service would refuse SETTEE_TX_PORT, and
  // would open the control plane's own folder because of SETTEE_DATA.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('SETTEE_')),
  )
  const { address } = controlPlane.listeners.find(({ name }) => name === 'http')!
  env['SETTEE_URL'] = address.replace(/\/\/(0\.0\.0\.0|\[::\]):/, '//127.0.0.1:')
  for (const key of sharedKeys) {
    const value = controlPlane.context.settings.values[key] as Secret | string
    const text = value instanceof Secret ? value.reveal() : value
    if (text !== '') env[environmentName(key)] = key === 'token-file' ? resolve(text) : text
  }
  // Windows spells the name `Path`.
  const pathName = Object.keys(env).find((name) => name.toUpperCase() === 'PATH') ?? 'PATH'
  const folders = [join(root, 'node_modules', '.bin'), dirname(process.execPath), env[pathName]]
  env[pathName] = folders.filter(Boolean).join(delimiter)
  return env
}
