/** The reference of the HTTP API, read from the contracts of the control plane's modules. */
import { jsonSchemaOf, type JsonSchema, type Module } from '@settee/boot'
import type { AnyMethod } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { code, prose, renderPage, renderTable } from './markdown.ts'

export function renderHttpApi(): string {
  return renderPage(
    'HTTP API',
    'The control plane serves this API on its HTTP port, 7091 by default. `GET /api/v1/openapi.json` returns the same as an OpenAPI 3.1 document, with the complete response schemas.',
    [
      '- Send the token as `Authorization: Bearer TOKEN`. With [login](../operations/security.md), the caller needs at least the role that a route names.',
      '- A GET route takes its fields from the path and the query. Other routes take a JSON body, which also has `by` (who makes the change) and optionally `why`. Both go into the change log. With `requestId` and `ifMatch`, [an action happens once, on the state that you saw](monitoring/actions.md). The routes of `discovery` are for applications, and take none of these.',
      '- A failed request returns `{ "error": { "code", "message" } }`; see [Error codes](errors.md).',
      '- `GET /api/v1/events?follow=/tx/transactions` is a stream of server-sent events. It sends the response of that GET route again whenever the response changes. With `&failures=true`, an event named `failure` reports the `address` and `message` of a route that cannot be read, with `isGone: true` if its item does not exist.',
      '- `/health`, `/ready` and `/metrics` are at the root of the port; see [Monitoring](../operations/monitoring.md).',
    ].join('\n'),
    ...createControlPlane().modules.flatMap(renderModule),
  )
}

function renderModule({ name, summary, api }: Module): string[] {
  const methods = api?.methods ?? {}
  const routeOf = ({ http = 'GET /' }: AnyMethod): string =>
    code(http.replace(' ', ` /api/v1/${name}`).replaceAll(/:(\w+)/g, '{$1}'))
  const routes = Object.values(methods)
    .filter(({ http }) => http !== undefined)
    .flatMap((method) => {
      const heading = `### ${routeOf(method)}`
      const role = method.role ?? (method.http!.startsWith('GET ') ? 'viewer' : 'operator')
      return [
        heading,
        `${prose(method.summary)} Role: ${role}.`,
        renderFields(jsonSchemaOf(method.requestSchema)),
        describeResponse(jsonSchemaOf(method.responseSchema), method.streams !== undefined),
      ]
    })
  return routes.length === 0 ? [] : [`## ${name}`, prose(summary), ...routes]
}

function renderFields({ properties = {}, required = [] }: JsonSchema): string {
  return renderTable(
    ['Field', 'Type', 'Default', 'Description'],
    Object.entries(properties).map(([name, field]) => [
      code(name),
      field.enum?.map((value) => code(String(value))).join(', ') ?? String(field.type ?? 'any'),
      required.includes(name) ? 'required' : code(JSON.stringify(field.default) ?? ''),
      prose(field.description ?? ''),
    ]),
  )
}

function describeResponse(schema: JsonSchema, isStream: boolean): string {
  const { items } = schema as { items?: JsonSchema }
  const names = Object.keys((items ?? schema).properties ?? {}).map(code)
  if (names.length === 0) return ''
  if (isStream) return `Returns server-sent events, each an object with ${names.join(', ')}.`
  return `Returns ${items === undefined ? 'an object' : 'a list of objects'} with ${names.join(', ')}.`
}
