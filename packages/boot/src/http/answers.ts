/** How the HTTP server answers: headers, JSON, errors, and a page while there is no console. */
import type { ServerResponse } from 'node:http'
import type { PlainText } from '../module.ts'
import { explainError } from './api-routes.ts'

/** Nothing from elsewhere is loaded, and nobody frames the console. */
export function setSecurityHeaders(response: ServerResponse): void {
  response.setHeader('x-content-type-options', 'nosniff')
  response.setHeader('referrer-policy', 'no-referrer')
  response.setHeader('cross-origin-resource-policy', 'same-origin')
  response.setHeader(
    'content-security-policy',
    // The components make their styles while they run.
    "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; " +
      "frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
  )
}

export function sendJson(response: ServerResponse, body: unknown): void {
  sendText(response, {
    type: 'application/json; charset=utf-8',
    text: JSON.stringify(body),
  })
}

export function sendText(response: ServerResponse, { type, text }: PlainText): void {
  response.setHeader('content-type', type)
  response.setHeader('cache-control', 'no-store')
  response.setHeader('content-length', Buffer.byteLength(text))
  response.end(text)
}

export function sendError(response: ServerResponse, error: unknown): void {
  // Half an answer cannot be taken back.
  if (response.headersSent) {
    response.destroy()
    return
  }
  const { status, body } = explainError(error)
  response.statusCode = status
  if (status === 405) response.setHeader('allow', 'GET, HEAD')
  if (status === 401) response.setHeader('www-authenticate', 'Bearer')
  sendJson(response, body)
}

/** A page for people where there is no site. */
export function sendNotice(response: ServerResponse, sentence: string): void {
  response.setHeader('content-type', 'text/html; charset=utf-8')
  response.setHeader('cache-control', 'no-store')
  response.end(
    '<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">' +
      '<title>Settee</title><body style="font-family:system-ui;padding:3rem">' +
      `<h1>Settee is running</h1><p>${sentence}</p>`,
  )
}
