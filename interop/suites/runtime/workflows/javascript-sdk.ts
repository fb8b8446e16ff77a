/** Loads the workflow classes of Dapr's JavaScript SDK, which is installed only when it is needed. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { installNpm } from '@settee/interop/install'
import { target, versions } from '../sdks.ts'

interface Context {
  callActivity(name: string, input: unknown): unknown
  callChildWorkflow(name: string, input: unknown, id: string): unknown
  whenAll(tasks: unknown[]): unknown
  createTimer(seconds: number): unknown
  waitForExternalEvent(name: string): unknown
  continueAsNew(input: unknown, keepsEvents: boolean): void
  getWorkflowInstanceId(): string
}

export interface State {
  readonly runtimeStatus: number
  readonly serializedOutput: string | undefined
  readonly workflowFailureDetails: { getErrorMessage(): string } | undefined
}

interface Runtime {
  registerActivityWithName(name: string, run: (context: unknown, input: number) => unknown): void
  registerWorkflowWithName(
    name: string,
    run: (context: Context, input: number) => AsyncGenerator<unknown, unknown, unknown>,
  ): void
  start(): Promise<void>
}

interface Client {
  scheduleNewWorkflow(name: string, input: unknown, id?: string): Promise<string>
  getWorkflowState(id: string, hasValues: boolean): Promise<State | undefined>
  waitForWorkflowCompletion(
    id: string,
    hasValues: boolean,
    seconds: number,
  ): Promise<State | undefined>
  raiseEvent(id: string, name: string, value: unknown): Promise<void>
  suspendWorkflow(id: string): Promise<void>
  resumeWorkflow(id: string): Promise<void>
  terminateWorkflow(id: string, output: unknown): Promise<void>
  purgeWorkflow(id: string): Promise<boolean>
}

interface Sdk {
  readonly WorkflowRuntime: new () => Runtime
  readonly DaprWorkflowClient: new () => Client
  readonly WorkflowRuntimeStatus: Readonly<Record<number, string>>
}

export const sdkVersion: string = versions.node

/** Returns its folder. */
export function installWorkflowSdk(): Promise<string> {
  return installNpm(target, `@dapr/dapr@${sdkVersion}`)
}

/** @param folder in which the SDK is installed. It reads its port from DAPR_GRPC_PORT. */
export function loadWorkflowSdk(folder: string): Sdk {
  return createRequire(join(folder, 'package.json'))('@dapr/dapr') as Sdk
}
