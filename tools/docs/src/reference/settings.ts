/** The reference of settings, read from the control plane and from an application. */
import { describeConfig, environmentName, type ConfigSchema, type Setting } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { createApp, defineContract, http, serve, serveHttp, type App } from 'settee'
import { code, prose, renderPage, renderTable } from './markdown.ts'

/** An application with every module of Settee that has settings. */
function createFullApplication(): App {
  return createApp({ name: 'application' })
    .use(serve(defineContract('docs.Empty', {}), {}))
    .use(serveHttp(defineContract('docs.Empty', {}), {}))
    .use(http({ port: 0 }))
}

export function renderSettings(): string {
  return renderPage(
    'Settings',
    'A setting has one name in three forms: the flag `--tx.port`, the environment variable `SETTEE_TX_PORT`, and the key `tx.port` in the file of `--config`. A flag overrides the variable, and the variable overrides the file. An unknown name is refused.',
    'Write durations as `500ms`, `10s` or `5m`, and sizes as `4KiB` or `64MiB`. A dynamic setting can be changed while the process runs; see [Dynamic settings](../guides/dynamic-settings.md).',
    '## Control plane',
    'These are the settings of `settee dev` and `settee server`.',
    ...renderGroups(createControlPlane().settings, 'Control plane'),
    '## Applications',
    'These are the settings of a process made with `createApp`. The `http-api` settings exist if it uses `serveHttp`, and the `http` settings if it uses `http`.',
    ...renderGroups(createFullApplication().settings, 'Application'),
  )
}

function renderGroups(schema: ConfigSchema, owner: string): string[] {
  const groupOf = ([key]: [string, Setting]): string => /^(.*?)\./.exec(key)?.[1] ?? 'general'
  return [...Map.groupBy(Object.entries(schema), groupOf)].flatMap(([group, settings]) => [
    `### ${owner}: ${group}`,
    renderTable(
      ['Flag and variable', 'Default', 'Description'],
      settings.map(([key, setting]) => [
        `${code(usageOf(key, setting))} ${code(environmentName(key))}`,
        setting.defaultFrom !== undefined
          ? `the value of ${code(`--${setting.defaultFrom}`)}`
          : code(defaultOf(key, setting)),
        `${prose(setting.summary)}${setting.isDynamic === true ? ' Dynamic.' : ''}`,
      ]),
    ),
  ])
}

/** The flag and the type of its value as the help prints them, such as `--tx.port PORT`. */
export function usageOf(key: string, setting: Setting): string {
  return /--\S+( [A-Z]+)?/.exec(describeConfig({ [key]: { ...setting, summary: '' } }))![0]
}

/** The default as the help prints it, such as `25s`; empty if the setting is off or empty. */
export function defaultOf(key: string, setting: Setting): string {
  const help = describeConfig({ [key]: { ...setting, summary: '' } }).replaceAll(/\s+/g, ' ')
  return /Default: (.*)\.$/.exec(help.trim())?.[1] ?? ''
}
