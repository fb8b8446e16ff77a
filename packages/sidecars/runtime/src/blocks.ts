/** The list of building blocks. They start in this order. */
import { createBindingsBlock } from './bindings/block.ts'
import type { BuildingBlock } from './block.ts'
import { createConfigurationBlock } from './configuration/block.ts'
import { createCryptoBlock } from './crypto/block.ts'
import { createFunctionsBlock } from './functions/block.ts'
import { createInvocationBlock } from './invocation/block.ts'
import { createJobsBlock } from './jobs/block.ts'
import { createLifecycleBlock } from './lifecycle/block.ts'
import { createPubsubBlock } from './pubsub/block.ts'
import type { BlockHost, SharedBlocks } from './block-host.ts'
import { createSagasBlock } from './sagas/block.ts'
import { createStateBlock } from './state/block.ts'
import { createTransactionsBlock } from './transactions/block.ts'
import { createSecretsBlock } from './secrets/block.ts'
import { createWorkflowsBlock } from './workflows/block.ts'

export interface Blocks extends SharedBlocks {
  readonly lifecycle: BuildingBlock
  readonly jobs: BuildingBlock
  readonly transactions: BuildingBlock
  readonly sagas: BuildingBlock
  readonly workflows: BuildingBlock
  readonly configuration: BuildingBlock
  readonly functions: BuildingBlock
  readonly bindings: BuildingBlock
  readonly crypto: BuildingBlock
}

export function createBlocks(runtime: BlockHost): Blocks {
  return {
    lifecycle: createLifecycleBlock(runtime),
    state: createStateBlock(runtime),
    invocation: createInvocationBlock(runtime),
    pubsub: createPubsubBlock(runtime),
    jobs: createJobsBlock(runtime),
    transactions: createTransactionsBlock(runtime),
    sagas: createSagasBlock(runtime),
    workflows: createWorkflowsBlock(runtime),
    configuration: createConfigurationBlock(runtime),
    secrets: createSecretsBlock(runtime),
    functions: createFunctionsBlock(runtime),
    bindings: createBindingsBlock(runtime),
    crypto: createCryptoBlock(runtime),
  }
}
