/** Lets a command run in the container of an application that embeds the control plane. */
import { environmentName, readVariable, type ConfigSchema } from '@settee/kit/internal'

type Variables = Readonly<Record<string, string | undefined>>

/**
 * Among such an application's variables, keeps those of the command, and points it to the embedded
 * control plane. Only the application knows its own settings, and it refuses misspelt ones itself.
 */
export function selectVariables(schema: ConfigSchema, env: Variables): Variables {
  if (!Object.keys(env).some((name) => /^SETTEE_EMBEDDED(_|$)/.test(name))) return env
  const port = Number(readVariable('SETTEE_EMBEDDED_HTTP_PORT', env))
  const all =
    port > 0 && !readVariable('SETTEE_URL', env) ? { ...env, SETTEE_URL: urlOf(port, env) } : env
  const names = new Set(Object.keys(schema).map(environmentName))
  return Object.fromEntries(Object.entries(all).filter(([name]) => names.has(name)))
}

function urlOf(port: number, env: Variables): string {
  return `${readVariable('SETTEE_TLS_CERT', env) ? 'https' : 'http'}://127.0.0.1:${port}`
}
