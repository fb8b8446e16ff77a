/** Runs workflows in a test application, and the commands of `settee workflow` against them. */
import assert from 'node:assert/strict'
import type { Incident, Module } from '@settee/boot'
import { checkValue } from '@settee/kit'
import type { WorkflowDetail } from '@settee/workflow/internal/api'
import { createApp, workflows } from '../../src/index.ts'
import { testApp } from '../../src/testing.ts'
import { callCommand } from './call-command.ts'

export async function openWorkflows(...modules: Module[]) {
  const app = createApp({ name: 'bank' }).use(modules)
  const test = await testApp(app, ['--log.level=error'])
  const url = test.controlPlane.listeners.find(({ name }) => name === 'http')!.address
  async function run(line: string) {
    const called = await callCommand(url, line)
    const { problem } = await checkValue(called.method.responseSchema!, called.answer, 'answer')
    assert.equal(problem, undefined)
    if (called.isChange) await test.advance(500)
    return called
  }
  const ask = async <Answer>(line: string) => (await run(line)).answer as Answer
  const show = (line: string) => ask<WorkflowDetail>(`workflow show ${line}`)
  return {
    ...test,
    ...workflows(test.app.context),
    url,
    ask,
    show,
    workflow: async (line: string) => (await run(`workflow ${line}`)).render(),
    incidents: async () =>
      (await ask<Incident[]>('incidents'))
        .filter((one) => one.module !== 'alerts')
        .map(({ kind, message }) => `${kind}: ${message}`),
    offers: async (line: string) =>
      (await show(line)).offers.map(({ action, step }) => `${action} ${step}`.trim()),
    steps: async (line: string) =>
      (await show(line)).steps.map(({ step, status }) => `${step} ${status}`),
  }
}
