/** Lets a command run in the container of an application that embeds the control plane. */
import { environmentName, type ConfigSchema } from '@settee/kit/internal'

type Variables = Readonly<Record<string, string | undefined>>

/**
 * Among such an application's variables, keeps those of the command, and points it to the embedded
 * control plane. Only the application knows its own settings, and it refuses misspelt ones itself.
 */
export function selectVariables(schema: ConfigSchema, env: Variables): Variables {
  if (!Object.keys(env).some((name) => /^SETTEE_EMBEDDED(_|$)/.test(name))) return env
  const port = Number(env['SETTEE_EMBEDDED_HTTP_PORT'])
  const all = port > 0 && !env['SETTEE_URL'] ? { ...env, SETTEE_URL: urlOf(port, env) } : env
  const names = new Set(Object.keys(schema).map(environmentName))
  return Object.fromEntries(Object.entries(all).filter(([name]) => names.has(name)))
}

function urlOf(port: number, env: Variables): string {
  return `${env['SETTEE_TLS_CERT'] ? 'https' : 'http'}://127.0.0.1:${port}`
}
