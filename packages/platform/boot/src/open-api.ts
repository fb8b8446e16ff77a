/** The OpenAPI 3.1 document of the modules of a process. */
import type { Module } from './module.ts'
import { jsonSchemaOf, type JsonSchema } from './json-schema.ts'

/** The additional fields of every request that changes something; see `changes.ts`. */
const auditFields: Readonly<Record<string, JsonSchema>> = {
  by: { type: 'string', description: 'Name of the operator, stored in the change log.' },
  why: { type: 'string', description: 'Reason for the change, stored in the change log.' },
  requestId: {
    type: 'string',
    description: 'A unique id. A request with a known id is not repeated.',
  },
  ifMatch: {
    description:
      'The values that the operator has seen. The request is refused if they have changed.',
  },
}

/** Describes the HTTP API that follows from the contracts of `modules`. */
export function describeApi(modules: readonly Module[], version: string): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const { name, api, isClientApi = false } of modules) {
    for (const [
      methodName,
      { http, summary, requestSchema, responseSchema, streams },
    ] of Object.entries(api?.methods ?? {})) {
      if (http === undefined) continue
      const [verb, path] = http.split(' ') as [string, string]
      const address = `/api/v1/${name}${toOpenApiPath(path)}`
      // For a stream, the schema describes the data of each event.
      const type = streams === undefined ? 'application/json' : 'text/event-stream'
      paths[address] ??= {}
      paths[address][verb.toLowerCase()] = {
        operationId: `${name}.${methodName}`,
        tags: [name],
        summary,
        ...describeRequest(verb, path, jsonSchemaOf(requestSchema), isClientApi),
        responses: {
          200: {
            description: summary,
            content: { [type]: { schema: jsonSchemaOf(responseSchema) } },
          },
          default: { $ref: '#/components/responses/error' },
        },
      }
    }
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Settee', version },
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      responses: { error: describeErrorResponse() },
    },
    // The token is optional, because a process without a token listens only on loopback.
    security: [{ token: [] }, {}],
  }
}

/** Converts `/orders/:id` to `/orders/{id}`. */
export function toOpenApiPath(path: string): string {
  return path.replaceAll(/:(\w+)/g, '{$1}')
}

/** Describes the response of a failed request, whose error may have `optionalFields`. */
export function describeErrorResponse(optionalFields: object = {}): object {
  const error = {
    type: 'object',
    required: ['code', 'message'],
    properties: { code: { type: 'string' }, message: { type: 'string' }, ...optionalFields },
  }
  return {
    description: 'What went wrong, and what to do.',
    content: {
      'application/json': {
        schema: { type: 'object', required: ['error'], properties: { error } },
      },
    },
  }
}

/** Describes the fields in the path of a route and, if `hasQuery`, all others as its query. */
export function describeParameters(
  path: string,
  { properties = {}, required = [] }: JsonSchema,
  hasQuery: boolean,
): readonly { readonly name: string }[] {
  const pathFields = [...path.matchAll(/:(\w+)/g)].map(([, field]) => field!)
  const queryFields = Object.keys(properties).filter(
    (field) => hasQuery && !pathFields.includes(field),
  )
  const parameter = (location: 'path' | 'query') => (field: string) => ({
    name: field,
    in: location,
    required: location === 'path' || required.includes(field),
    schema: properties[field] ?? { type: 'string' },
  })
  return [...pathFields.map(parameter('path')), ...queryFields.map(parameter('query'))]
}

function describeRequest(
  verb: string,
  path: string,
  schema: JsonSchema,
  isClientApi: boolean,
): object {
  const { properties = {}, required = [] } = schema
  const hasQuery = verb === 'GET' || (isClientApi && verb === 'DELETE')
  const parameters = describeParameters(path, schema, hasQuery)
  if (hasQuery) return { parameters }
  const otherFields = Object.keys(properties).filter((field) =>
    parameters.every(({ name }) => name !== field),
  )
  const fields = Object.fromEntries(otherFields.map((field) => [field, properties[field]]))
  const body = {
    type: 'object',
    properties: { ...fields, ...(!isClientApi && auditFields) },
    required: [
      ...required.filter((field) => otherFields.includes(field)),
      ...(isClientApi ? [] : ['by']),
    ],
  }
  return {
    parameters,
    requestBody: { required: true, content: { 'application/json': { schema: body } } },
  }
}
