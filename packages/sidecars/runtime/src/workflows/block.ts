/** Dapr's workflows, which are stored and managed like Settee's own. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { workflows } from '@settee/workflow/internal'
import { withoutContext } from '../api/grpc-method.ts'
import type { HttpRoute } from '../api/http-route.ts'
import type { BlockHost } from '../block-host.ts'
import type { BuildingBlock } from '../block.ts'
import { daprService } from '../protocol/fields.ts'
import type { WorkflowService } from './service.ts'

type MethodWith<Kind extends string> = Extract<GrpcMethod, Record<Kind, unknown>>

const taskHub = '/TaskHubSidecarService'
/** These two may belong to a transaction, and the start continues a trace. */
const joiningMethods = ['StartInstance', 'RaiseEvent']
const changingMethods = ['TerminateInstance', 'SuspendInstance', 'ResumeInstance', 'PurgeInstances']
/** No SDK repeats a response that was refused. */
// prettier-ignore
const workerMethods = ['Hello', 'CompleteOrchestratorTask', 'CompleteWorkflowTask', 'CompleteActivityTask']
// prettier-ignore
const contextFreeMethods = [
  ...workerMethods, 'GetInstance',
  'WaitForInstanceStart', 'WaitForInstanceCompletion', 'ListInstanceIDs', 'GetInstanceHistory', 'RerunWorkflowFromEvent',
]
const managementVerbs = ['Start', 'Get', 'RaiseEvent', 'Terminate', 'Pause', 'Resume', 'Purge']
const routes = [
  ['start', 'POST', ':name/start', 'ERR_START_WORKFLOW'],
  ['get', 'GET', ':id', 'ERR_GET_WORKFLOW'],
  ['raiseEvent', 'POST', ':id/raiseEvent/:event', 'ERR_RAISE_EVENT_WORKFLOW'],
  ['terminate', 'POST', ':id/terminate', 'ERR_TERMINATE_WORKFLOW'],
  ['pause', 'POST', ':id/pause', 'ERR_PAUSE_WORKFLOW'],
  ['resume', 'POST', ':id/resume', 'ERR_RESUME_WORKFLOW'],
  ['purge', 'POST', ':id/purge', 'ERR_PURGE_WORKFLOW'],
] as const

export function createWorkflowsBlock(runtime: BlockHost): BuildingBlock {
  let service: WorkflowService | undefined
  let loading: Promise<WorkflowService> | undefined
  const use = <Result>(work: (loaded: WorkflowService) => Result | Promise<Result>) =>
    service
      ? work(service)
      : (loading ??= import('./service.ts').then(
          ({ createService }) => (service = createService(runtime)),
        )).then(work)
  const unaryOf = (name: string): GrpcMethod => ({
    unary: (request, call) =>
      use(({ methods }) => (methods[name] as MethodWith<'unary'>).unary(request, call)),
  })
  const grpcMethods: Record<string, GrpcMethod> = {
    [`${taskHub}/GetWorkItems`]: withoutContext({
      serverStream: async (...args) =>
        use(({ methods }) =>
          (methods['GetWorkItems'] as MethodWith<'serverStream'>).serverStream(...args),
        ),
    }),
  }
  for (const name of [...joiningMethods, ...changingMethods])
    grpcMethods[`${taskHub}/${name}`] = unaryOf(name)
  for (const name of contextFreeMethods)
    grpcMethods[`${taskHub}/${name}`] = withoutContext(unaryOf(name))
  for (const name of managementVerbs.map((verb) => `${verb}Workflow`))
    for (const stage of ['Alpha1', 'Beta1'])
      grpcMethods[`${daprService}/${name}${stage}`] = unaryOf(name)
  const httpRoutes = routes.map(([action, methods, path, errorCode]): HttpRoute => ({
    methods,
    path: `/workflows/:component/${path}`,
    errorCode,
    handle: (request) => use(({ management }) => management.serve(action, request)),
  }))
  return {
    httpRoutes,
    grpcMethods,
    priorityPaths: [...workerMethods, 'GetWorkItems'].map((name) => `${taskHub}/${name}`),
    // After a restart, the client starts the workflows of the transactions that committed earlier.
    start: async () => void workflows(runtime.ctx),
    close: async () => service?.worker.close(),
    stop: async () => service?.worker.close(),
  }
}
