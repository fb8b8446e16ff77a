/** The commands that belong to no module. Each loads its code only when it is used. */
import {
  booleanOption,
  print,
  type ModuleCli,
  type UnparsedCommand,
} from '@settee/boot/internal/cli'
import { createControlPlane, version } from '@settee/server/internal'
import { toRunnable, type RunnableCommand } from '../cli/runnable-command.ts'
import { serviceOptions } from '../dev/flags.ts'
import { runDev, runServer, serverOptions } from './control-plane.ts'
import { loadDemoOptions, runDemo } from './demo.ts'
import { describeTemplates, initOptions } from './init-templates.ts'

const server: UnparsedCommand = {
  words: 'server',
  summary: 'Run the control plane in production.',
  group: 'Run',
  details: `Each option is also an environment variable (--http.port is SETTEE_HTTP_PORT)
and a key in a JSON or YAML file (--config FILE).`,
  loadOptions: async () => ({ ...serverOptions, ...createControlPlane().settings }),
  main: runServer,
}

const dev: UnparsedCommand = {
  words: 'dev',
  summary: 'Run the control plane and your services for development; state is kept in .settee.',
  group: 'Run',
  details: `If package.json lists services, they start too, restart when their files
change, and log here:

  "settee": { "services": { "orders": "src/orders.ts" } }

--only NAMES starts some of them, and --no-services none. Each other option is
also an environment variable (--http.port is SETTEE_HTTP_PORT) and a key in a
JSON or YAML file (--config FILE).`,
  loadOptions: async () => ({ ...serviceOptions, ...createControlPlane().settings }),
  main: runDev,
}

const demo: UnparsedCommand = {
  words: 'demo',
  summary: 'Run an example shop and watch it in the console; --once audits it.',
  group: 'Run',
  loadOptions: loadDemoOptions,
  main: runDemo,
}

const init: UnparsedCommand = {
  words: 'init',
  arguments: 'FOLDER',
  summary: 'Write a working project from a template into a new folder.',
  group: 'Run',
  details: `Templates:\n${describeTemplates()}`,
  loadOptions: async () => initOptions,
  main: async (argv) => (await import('./init.ts')).initProject(argv),
}

function createApply(loadClis: () => Promise<readonly ModuleCli[]>): RunnableCommand {
  const load = () => import('./apply.ts')
  const command = toRunnable({
    words: 'apply',
    arguments: 'DIR|-',
    summary:
      'Show how the files in a folder, or on stdin, differ from the live state, and apply them.',
    group: 'Maintain',
    loadOptions: async () => (await load()).loadApplyOptions(),
    main: async (argv) => (await load()).applyFolder(argv, await loadClis()),
  })
  return { ...command, loadDetails: async () => (await load()).describeFiles() }
}

const schema: UnparsedCommand = {
  words: 'schema',
  arguments: '[KIND]',
  summary: 'Print the schema of a kind of file, as JSON Schema for your editor or in KCL.',
  details: `Without KIND, prints the JSON Schema of a --config file. KIND is one of:

  access   a file of access rules
  apply    the input of settee apply -, with all its kinds
  sidecar  the file of settee mesh run
  gateway  the file of settee gateway run`,
  loadOptions: async () => ({ kcl: booleanOption('Print the schema of KIND in KCL.') }),
  main: async (argv) => (await import('./schema.ts')).printSchema(argv),
}

const showVersion: UnparsedCommand = {
  words: 'version',
  summary: 'Print the version of Settee.',
  main: async () => print(version),
}

/** @param loadClis loads the commands of all modules; only `apply` calls it. */
export function createBuiltInCommands(
  loadClis: () => Promise<readonly ModuleCli[]>,
): readonly RunnableCommand[] {
  const simpleCommands = [dev, server, init, schema, showVersion]
  return [
    { ...toRunnable(demo), printsOwnHelp: true },
    ...simpleCommands.map((command) => toRunnable(command)),
    createApply(loadClis),
  ]
}
