/** Reads the HTTP routes of a checkout, with their fields, from the OpenAPI document that it serves. */
import { anyPorts, createApi, startControlPlane } from '../processes.ts'
import type { Names } from './names.ts'

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
  readonly oneOf?: readonly Schema[]
  readonly allOf?: readonly Schema[]
}

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>
}

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[]
  readonly requestBody?: Body
  readonly responses?: Readonly<Record<string, Body>>
}

interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
}

const undocumentedPaths = ['/health', '/ready', '/metrics', '/api/v1/openapi.json']

export async function readRoutes(root: string): Promise<Names> {
  await using server = await startControlPlane(['dev', '--data=', ...anyPorts], { root })
  const { paths } = await createApi(server.url)<OpenApi>('GET /openapi.json')
  const [routes, requestFields, responseFields]: [string[], string[], string[]] = [[], [], []]
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, operation] of Object.entries(operations)) {
      // A client does not see what a parameter of the path is called.
      const route = `${method.toUpperCase()} ${path.replaceAll(/\{\w+\}/g, '{}')}`
      const inQuery = (operation.parameters ?? []).filter((parameter) => parameter.in === 'query')
      const sent = [...inQuery.map(({ name }) => name), ...fieldsOfBody(operation.requestBody)]
      const received = fieldsOfBody(operation.responses?.['200'])
      routes.push(route)
      requestFields.push(...sent.map((field) => `${route} ${field}`))
      responseFields.push(...received.map((field) => `${route} ${field}`))
    }
  }
  for (const path of undocumentedPaths) {
    const response = await fetch(server.url + path)
    await response.arrayBuffer()
    if (response.status !== 404) routes.push(`GET ${path}`)
  }
  return { routes, requestFields, responseFields }
}

function fieldsOfBody(body: Body | undefined): string[] {
  return fieldsOf(body?.content?.['application/json']?.schema)
}

function fieldsOf(schema: Schema | undefined): string[] {
  if (schema === undefined) return []
  const { items, anyOf, oneOf, allOf, properties = {} } = schema
  return [
    ...[items, anyOf, oneOf, allOf].flat().flatMap(fieldsOf),
    ...Object.entries(properties).flatMap(([name, inner]) => [
      name,
      ...fieldsOf(inner).map((field) => `${name}.${field}`),
    ]),
  ]
}
