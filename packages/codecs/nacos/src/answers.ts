/** The JSON of HTTP responses. From v2 on, the API wraps each value and each error in a result. */
import { errorCodes, refusal } from './errors.ts'
import type { Fields } from './payload.ts'
import type { HttpAnswer } from './service.ts'

/** The code and message of a result, by HTTP status. */
const resultErrors: Readonly<Record<number, readonly [number, string]>> = {
  400: [20_002, 'parameter validate error'],
  403: [10_001, 'access denied'],
  404: [20_004, 'resource not found'],
  409: [20_005, 'resource conflict'],
}
const serverError = [30_000, 'server error'] as const

export function jsonAnswer(value: unknown): HttpAnswer {
  const headers = { 'Content-Type': 'application/json;charset=UTF-8' }
  return { text: JSON.stringify(value), headers }
}

export function resultAnswer(data: unknown): HttpAnswer {
  return jsonAnswer({ code: 0, message: 'success', data })
}

export function errorResultAnswer(status: number, data: string): HttpAnswer {
  const [code, message] = resultErrors[status] ?? serverError
  return { ...jsonAnswer({ code, message, data }), status }
}

/** Returns the items that the fields `pageNo` and `pageSize` ask for. */
export function pageOf<Item, Shown>(
  items: readonly Item[],
  fields: Fields,
  show: (item: Item) => Shown,
): { totalCount: number; pageNumber: number; pagesAvailable: number; pageItems: Shown[] } {
  const [pageNumber, size] = [Number(fields['pageNo'] || 1), Number(fields['pageSize'] || 100)]
  if (![pageNumber, size].every((one) => Number.isSafeInteger(one) && one > 0))
    throw refusal(errorCodes.invalid, 'pageNo and pageSize must be whole numbers from 1')
  return {
    totalCount: items.length,
    pageNumber,
    pagesAvailable: Math.ceil(items.length / size),
    pageItems: items.slice((pageNumber - 1) * size, pageNumber * size).map(show),
  }
}
