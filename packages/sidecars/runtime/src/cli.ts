/** The commands `settee runtime …`. `run` loads the runtime's code only when it runs. */
import type { ModuleCli, UnparsedCommand } from '@settee/boot/internal/cli'
import type { runtimeApi } from './api.ts'
import { renderList } from './render.ts'

const run: UnparsedCommand = {
  words: 'runtime run',
  arguments: '[-- COMMAND]',
  summary: "Serve Dapr's and Layotto's APIs to an application in any language.",
  details: `Starts the runtime, and then COMMAND with DAPR_HTTP_PORT, DAPR_GRPC_PORT, APP_ID
and APP_PORT in its environment. On SIGTERM or Ctrl-C it stops the deliveries,
sends SIGTERM to COMMAND, and serves it until it has exited. It exits with the
exit code of COMMAND.

  settee runtime run --app-id orders --app-port 8000 -- python app.py

With -f FILE, or a folder with dapr.yaml, it runs all applications of that run
file. If no control plane is named and none answers, it starts one, which other
runs share and which stops after the last of them.

A flag may omit "runtime.". The flags of "dapr run" work too, and the variables
APP_ID, APP_PORT, APP_PROTOCOL, APP_API_TOKEN, DAPR_HTTP_PORT, DAPR_GRPC_PORT and
DAPR_API_TOKEN.

With --mesh.file FILE, the same process also runs a sidecar; see settee mesh run.`,
  loadOptions: async () => (await import('./run/command.ts')).listRunOptions(),
  main: async (argv) => (await import('./run/command.ts')).runRuntime(argv),
}

const stop: UnparsedCommand = {
  words: 'runtime stop',
  arguments: '[APP_ID...]',
  summary: 'Stop runtimes that you have started on this machine, and their applications.',
  details: `Returns when they have exited.

  settee runtime stop --app-id orders
  settee runtime stop -f dapr.yaml`,
  main: async (argv) => (await import('./run/stop.ts')).stopRuns(argv),
}

const invoke: UnparsedCommand = {
  words: 'runtime invoke',
  arguments: '--app-id ID --method PATH',
  summary: 'Call a method of an application that you have started on this machine.',
  details: `Takes the flags of "dapr invoke", and prints the response. --verb is POST by
default. --data JSON or --data-file FILE gives the body.

  settee runtime invoke --app-id orders --method orders/7 --verb GET`,
  main: async (argv) => (await import('./run/requests.ts')).invokeMethod(argv),
}

const publish: UnparsedCommand = {
  words: 'runtime publish',
  arguments: '--publish-app-id ID --pubsub NAME --topic TOPIC',
  summary: 'Publish an event as an application that you have started on this machine.',
  details: `Takes the flags of "dapr publish". --data JSON or --data-file FILE gives the
event, and --metadata JSON its metadata.

  settee runtime publish -i orders -p pubsub -t paid --data '{"order":7}'`,
  main: async (argv) => (await import('./run/requests.ts')).publishEvent(argv),
}

export const cli: ModuleCli<typeof runtimeApi.methods> = {
  summary: 'Runtimes: the APIs of Dapr and Layotto for any language.',
  methods: { list: { render: renderList }, show: { render: renderList } },
  commands: [run, stop, invoke, publish],
}
