/** `settee sharding`, and `settee dbproxy` with its subcommands, which load the proxy only when used. */
import { paragraphs, quoteName, renderFields, renderKeyChanges } from '@settee/boot/internal/cli'
import { renderTable, type ModuleCli, type UnparsedCommand } from '@settee/boot/internal/cli'
import type { shardingApi } from './api.ts'
import { renderStatuses } from './cli/render-status.ts'

const loadProxy = () => import('./cli/proxy.ts')
const loadAudit = () => import('./cli/audit.ts')

const proxy: UnparsedCommand = {
  words: 'dbproxy',
  summary: 'Run a proxy that presents many PostgreSQL or MySQL databases as one.',
  group: 'Run',
  details: `--rules FILE is required. The proxy needs the control plane (settee server) to
read or commit on several shards, and for --rules NAME. Clients see the database
under the name that it has on the first shard.

Related commands:
    settee dbproxy explain SQL    Show where a statement would go.
    settee dbproxy audit -- …     List the scattered and refused statements.
    settee dbproxy check          List the unique keys that do not hold.
    settee dbproxy move           Move tables to other shards while in use.

Each option is also an environment variable, which is the place for passwords
(--shards is SETTEE_DBPROXY_SHARDS), and a key in a JSON or YAML file
(--config FILE). A flag may omit "dbproxy.", except in --dbproxy.host.`,
  loadOptions: async () => (await loadProxy()).listProxyOptions(),
  main: async (argv) => (await loadProxy()).runProxy(argv),
}

const explain: UnparsedCommand = {
  words: 'dbproxy explain',
  arguments: 'SQL --rules FILE',
  summary: 'Show to which shards a statement would go, and how their results are merged.',
  details: `Put the SQL in quotes. No database is needed. If the statement would be refused,
the command prints the reason and exits with 1.`,
  loadOptions: async () => (await loadProxy()).explainHelpOptions,
  main: async (argv) => (await loadProxy()).runExplain(argv),
}

const audit: UnparsedCommand = {
  words: 'dbproxy audit',
  arguments: '[--fail-on refused|cross|scatter] -- COMMAND…',
  summary:
    'Run a command, such as your tests, and list the statements that read several shards, write several shards, or are refused.',
  details: `Covers each sharded pool and proxy that the command starts. Exits with the exit
code of the command, or with 1 if no statement was seen.`,
  loadOptions: async () => (await loadAudit()).auditOptions,
  main: async (argv) => (await loadAudit()).runAudit(argv),
}

const check: UnparsedCommand = {
  words: 'dbproxy check',
  arguments: '--rules FILE',
  summary:
    'List duplicates on different shards, and constraints that cannot be kept across shards.',
  details: `Reads every row of each table that has a unique key without its shard key, and
changes nothing. Exits with 1 if it finds a problem.

It reads the same environment variables and --config file as settee dbproxy.`,
  loadOptions: async () => (await loadProxy()).checkHelpOptions,
  main: async (argv) => (await loadProxy()).runKeyCheck(argv),
}

const move: UnparsedCommand = {
  words: 'dbproxy move',
  arguments: '--rules FILE',
  summary: 'Move all tables whose rule has "from" to their new shards, while they are in use.',
  details: `Copies the rows, replays later changes, compares both sides, and switches over.
Every proxy and application must already run with these rules. You can stop the
command at any time and run it again.

It reads the same environment variables and --config file as settee dbproxy.`,
  loadOptions: async () => (await loadProxy()).moveHelpOptions,
  main: async (argv) => (await loadProxy()).runMoveStep(argv),
}

export const cli: ModuleCli<typeof shardingApi.methods> = {
  summary: 'Sharding rules, and the status of shards and table moves.',
  methods: {
    list: {
      render: (sets) =>
        renderTable(sets, {
          columns: {
            rules: (one) => one.name,
            version: (one) => one.version,
            shards: (one) => one.shardCount,
            tables: (one) => one.tableCount,
          },
          empty: 'No sharding rules.',
        }),
    },
    show: {
      render: ({ version, rules }, { name }) =>
        paragraphs(renderFields({ rules: name, version }), JSON.stringify(rules, undefined, 2)),
    },
    set: {
      render: ({ version, changes }, { name, dryRun }) =>
        [
          dryRun ? 'Nothing was changed.' : `${quoteName(name)} is now at version ${version}.`,
          ...renderKeyChanges(changes),
        ].join('\n'),
    },
    status: { render: renderStatuses },
  },
  commands: [proxy, explain, audit, check, move],
  prepareFiles: {
    sharding: async (fields) =>
      (await import('./proxy.ts')).resolveRuleLiterals(fields) as typeof fields,
  },
}
