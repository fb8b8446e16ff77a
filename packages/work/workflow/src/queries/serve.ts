/** The control plane's two entry points for queries: that of applications, and that of operators. */
import { parseJsonOption } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { parseFullName } from '@settee/durable/internal/text'
import { describeError, isSetteeError } from '@settee/kit/internal'
import { parseJobName } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import { workflowKind } from '../admin/kind.ts'
import type { RunSelector } from '../admin/recording.ts'
import { formatValue } from '../admin/stored-values.ts'
import { workflowError } from '../errors.ts'
import { decodeError, decodeValue, encodeValue } from '../values.ts'
import { brokerOf } from './broker.ts'
import { encodeQueryReply, refuseQuery, replyWithError } from './protocol.ts'

const questionSchema = v.pipe(
  v.string(),
  v.maxLength(2 ** 19),
  v.parseJson(),
  v.object({
    name: v.string(),
    value: v.optional(v.string()),
    trace: v.string(),
    run: v.optional(v.number()),
  }),
)

/** The scheduler has checked the access rules for `job`. Its protocol carries only its own errors. */
export async function serveClientQuery(
  instances: Instances,
  job: string,
  id: string,
  text: string,
): Promise<string> {
  try {
    const { kind, name: workflow } = parseJobName(job)
    const { success, output } = v.safeParse(questionSchema, text)
    if (!success || kind !== 'workflow')
      throw refuseQuery('invalid', 'this server does not understand the query')
    const { run: runNumber, ...question } = output
    return encodeQueryReply(await brokerOf(instances).query({ workflow, id, runNumber }, question))
  } catch (error) {
    if (!isSetteeError(error) || error.code.startsWith('SETTEE_JOB_')) throw error
    return encodeQueryReply(replyWithError('refused', error))
  }
}

export async function serveOperatorQuery(
  instances: Instances,
  request: RunSelector & {
    readonly name?: string | undefined
    readonly value?: string | undefined
  },
): Promise<{ text: string }> {
  const { name, value: json, ...selector } = request
  const typed = encodeValue(parseJsonOption(workflowKind, 'value', json), 'the value')
  const { outcome, value } = await brokerOf(instances).query(
    { ...selector, workflow: parseFullName(selector.workflow).name },
    { name, value: typed, trace: '', isJson: true },
  )
  if (outcome === 'answered') return { text: formatValue({ decode: () => decodeValue(value) }) }
  const error = decodeError(value!)
  if (outcome !== 'threw') throw error
  const message = `the handler of query "${name}" has thrown: ${describeError(error, 500)}`
  throw workflowError('SETTEE_WORKFLOW_CONFLICT', message, { status: 409 })
}
