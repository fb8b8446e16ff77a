/**
 * The public API. Whatever these entry points export is promised to users for ever, so add one only
 * if a user's program needs it. `settee/NAME` is also `@settee/NAME`, unless the package `settee`
 * defines it itself.
 */
export const supportedEntries: Readonly<Record<string, string>> = {
  settee:
    'What most applications need: the application, calls, transactions, messages, jobs, sagas, workflows and state.',
  'settee/testing':
    'Runs an application and a control plane inside a test, with a clock that the test advances.',

  'settee/kit':
    'Errors, contracts, the request context, settings, and the interfaces of clocks, logs, traces and metrics.',
  'settee/kit/messages': 'Declares the messages that a module stores or sends as text.',
  'settee/boot': 'Builds a process from modules, without the default modules of an application.',
  'settee/boot/cli': 'Declares the commands of a module.',
  'settee/table': 'Formats rows as a table for a terminal.',
  'settee/server': 'Runs the control plane, or only its registry, inside your own program.',
  'settee/config': 'The module that receives changes of settings while an application runs.',
  'settee/guard': 'Rate limits and circuit breakers without an application.',
  'settee/observe/log': 'The module that writes structured logs.',
  'settee/observe/module': 'The module that records traces and metrics.',
  'settee/observe/opentelemetry':
    "Connects OpenTelemetry's API and instrumentations to Settee's traces.",

  'settee/rpc': 'Contracts, clients, providers, streams and filters of remote calls.',
  'settee/rpc/java': 'Declares methods of Java interfaces, for SOFARPC and Dubbo.',
  'settee/rpc/proto': 'Declares methods with protobuf messages, for gRPC and Triple.',
  'settee/contract/proto': 'Loads contracts from `.proto` files at run time.',
  'settee/hessian': 'Java types and their Hessian 2 serialization.',
  'settee/grpc': 'The statuses and errors of gRPC calls, and a client for messages as plain bytes.',
  'settee/registry': "Publishes and finds providers in Settee's registry.",
  'settee/registry/module': 'The registry as a module of your own program.',
  'settee/discovery': 'Publishes and finds providers in SOFARegistry, Nacos and ZooKeeper.',

  'settee/http': 'Serves a contract as a public JSON API.',
  'settee/http/route':
    'Builds an adapter for another HTTP framework: spans, limits and responses for declared errors.',
  'settee/http/express': 'The middleware for Express.',
  'settee/http/fastify': 'The plugin for Fastify.',
  'settee/http/fetch': 'Makes the global `fetch` pass on the transaction, trace and baggage.',
  'settee/http/hono': 'The middleware for Hono.',
  'settee/nestjs': 'The NestJS module and its decorators.',
  'settee/nestjs/testing': 'Runs a NestJS application and a control plane inside a test.',

  'settee/tx': 'Global transactions, TCC actions and the barrier.',
  'settee/at/postgres': 'AT mode for PostgreSQL.',
  'settee/at/mysql': 'AT mode for MySQL and MariaDB.',
  'settee/at/sqlite': 'AT mode for SQLite.',
  'settee/at/orm': "Settee's tables for the migration tools of ORMs, and the wrapper for Prisma.",
  'settee/xa/postgres': 'XA mode for PostgreSQL.',
  'settee/xa/mysql': 'XA mode for MySQL and MariaDB.',

  'settee/mq': 'Topics, producers and consumers.',
  'settee/scheduler': 'Jobs and their schedules.',
  'settee/saga': 'Sagas, their steps and their events.',
  'settee/workflow': 'Workflows, their operations and their client.',
  'settee/seata': "Runs sagas that are written in Seata's state language.",

  'settee/state': 'State stores, locks and sequences.',
  'settee/kv': 'The replicated key-value store and its client.',
  'settee/raft': 'Replicates your own state machine with Raft.',
  'settee/raft/core': 'The Raft algorithm without sockets, disks or timers.',
  'settee/raft/testing': 'A network in memory for tests of Raft groups.',
  'settee/journal/testing': 'A simulated disk that can lose power.',
  'settee/jraft': 'The admin client and the learner for SOFAJRaft clusters.',
  'settee/dbproxy': 'Declares how tables are sharded.',
  'settee/dbproxy/postgres': 'A sharded pool for PostgreSQL.',
  'settee/dbproxy/mysql': 'A sharded pool for MySQL and MariaDB.',

  'settee/mesh': "The types of the sidecar's filters.",
  'settee/gateway': 'TCC actions at another site.',
  'settee/runtime': 'Calls applications in other languages through their runtime.',
}
