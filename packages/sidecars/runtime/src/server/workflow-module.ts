/** The control plane's workflow module, with the queries of Dapr's workflows. */
import type { Module } from '@settee/boot/internal'
import { defineWorkflowModule } from '@settee/workflow/internal/module'

export const workflow: Module = defineWorkflowModule(
  async () => (await import('./workflow-answers.ts')).daprExtension,
)
