/** Dapr's jobs API over HTTP and gRPC. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import * as v from 'valibot'
import { unary } from '../api/grpc-method.ts'
import { jsonHeaders, noContent, type HttpRoute } from '../api/http-route.ts'
import { createIgnorer, type Ignore } from '../api/request-metadata.ts'
import type { BuildingBlock } from '../block.ts'
import { badRequest } from '../errors.ts'
import { daprService, empty } from '../protocol/fields.ts'
import { asJsonText, checkJson, splitJsonObject } from '../protocol/json.ts'
import { readDurationMs } from '../protocol/times.ts'
import type { BlockHost } from '../block-host.ts'
import type { JobDefinition } from './definition.ts'
import { jobList, nameRequest, scheduleRequest, toAny, toBody, valueTypeUrl } from './messages.ts'
import { Jobs } from './service.ts'

export function createJobsBlock(runtime: BlockHost): BuildingBlock {
  const jobs = new Jobs(runtime)
  const methods = Object.entries(jobMethods(jobs)).flatMap(([name, method]) =>
    ['', 'Alpha1'].map((suffix) => [`${daprService}/${name}${suffix}`, method] as const),
  )
  return {
    httpRoutes: jobRoutes(jobs, createIgnorer(runtime.ctx.log.warn, 'the scheduler')),
    grpcMethods: Object.fromEntries(methods),
    open: () => jobs.open(),
    close: () => jobs.close(),
    stop: () => jobs.stop(),
  }
}

function jobMethods(jobs: Jobs): Record<string, GrpcMethod> {
  const done = (): object => ({})
  const toMessage = (job: JobDefinition) => ({ ...job, data: toAny(job) })
  return {
    ScheduleJob: unary(scheduleRequest, empty, ({ job, overwrite }) => {
      const { data: any } = job
      const data = any && {
        typeUrl: any.typeUrl,
        base64: Buffer.from(any.value).toString('base64'),
      }
      return jobs.schedule({ ...job, data }, overwrite).then(done)
    }),
    GetJob: unary(nameRequest, jobList, async ({ name }) => ({
      jobs: [toMessage(await jobs.get(name))],
    })),
    ListJobs: unary(empty, jobList, async () => ({ jobs: (await jobs.list()).map(toMessage) })),
    DeleteJob: unary(nameRequest, empty, ({ name }) => jobs.delete(name).then(done)),
    DeleteJobsByPrefix: unary(nameRequest, empty, ({ name }) =>
      jobs.deleteByPrefix(name).then(done),
    ),
  }
}

function jobRoutes(jobs: Jobs, ignore: Ignore): readonly HttpRoute[] {
  const path = '/jobs/:name'
  return [
    {
      methods: 'POST',
      path,
      errorCode: 'DAPR_SCHEDULER_SCHEDULE_JOB',
      async handle({ params, body }) {
        const { overwrite, ...job } = readJob(body, ignore)
        await jobs.schedule({ name: params['name']!, ...job }, overwrite === true)
        return noContent
      },
    },
    {
      methods: 'GET',
      path,
      errorCode: 'DAPR_SCHEDULER_GET_JOB',
      async handle({ params }) {
        const body = formatJob(await jobs.get(params['name']!))
        return { status: 200, headers: jsonHeaders, body }
      },
    },
    {
      methods: 'DELETE',
      path,
      errorCode: 'DAPR_SCHEDULER_DELETE_JOB',
      handle: ({ params }) => jobs.delete(params['name']!).then(() => noContent),
    },
  ]
}

const count = v.optional(v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(2 ** 32 - 1)))
const text = v.optional(v.string())
const constant = v.strictObject({ interval: v.optional(v.string(), '0'), maxRetries: count })
const jobSchema = v.strictObject({
  schedule: text,
  repeats: count,
  dueTime: text,
  ttl: text,
  overwrite: v.optional(v.boolean()),
  failurePolicy: v.optional(
    v.strictObject({ drop: v.optional(v.strictObject({})), constant: v.optional(constant) }),
  ),
})

function readJob(
  body: Buffer,
  ignore: Ignore,
): Omit<JobDefinition, 'name'> & { overwrite?: boolean | undefined } {
  const fields = splitJsonObject(checkJson(body))
  if (fields === undefined) throw badRequest('the body must be a JSON object')
  if (fields.has('name'))
    throw badRequest('set the name in the URL only', 'DAPR_SCHEDULER_JOB_NAME')
  const json = fields.get('data')
  fields.delete('data')
  for (const name of fields.keys()) {
    if (Object.hasOwn(jobSchema.entries, toCamelCase(name))) continue
    ignore('field', name)
    fields.delete(name)
  }
  const others = Array.from(fields, ([name, value]) => `${JSON.stringify(name)}:${value}`).join()
  // The JSON form of protobuf allows both spellings of a name, and null for an absent field.
  const input: unknown = JSON.parse(
    `{${others}}`.replaceAll(/"(?:due_time|failure_policy|max_retries)"/g, toCamelCase),
    (_key, value: unknown) => value ?? undefined,
  )
  const result = v.safeParse(jobSchema, input)
  if (!result.success) {
    const [issue] = result.issues
    throw badRequest(`the job is invalid at ${v.getDotPath(issue)}: ${issue.message}`)
  }
  const { failurePolicy: policy, ...job } = result.output
  const retries = policy?.constant && {
    intervalMs: readDurationMs('interval', policy.constant.interval),
    maxRetries: policy.constant.maxRetries,
  }
  const failurePolicy = policy && { ...policy, constant: retries }
  return { ...job, failurePolicy, data: json === undefined ? undefined : { json } }
}

function toCamelCase(name: string): string {
  return name.replace(/_(\w)/, (_whole, letter: string) => letter.toUpperCase())
}

function formatJob(job: JobDefinition): string {
  const { data, failurePolicy: policy, ...fields } = job
  const { intervalMs = 0, maxRetries } = policy?.constant ?? {}
  const failurePolicy = policy?.constant
    ? { constant: { interval: `${intervalMs / 1000}s`, maxRetries } }
    : policy
  const head = JSON.stringify({ ...fields, failurePolicy })
  if (data === undefined) return head
  const body = toBody(job)
  const json = asJsonText(body)
  const type = json === undefined ? 'type.googleapis.com/google.protobuf.BytesValue' : valueTypeUrl
  const value = json ?? `"${body.toString('base64')}"`
  return `${head.slice(0, -1)},"data":{"@type":"${type}","value":${value}}}`
}
