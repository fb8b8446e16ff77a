/** Reports a start that is too slow for Fastify, whose own error would blame a missing `done`. */
import { bootError } from '@settee/boot/internal'
import type { FastifyInstance } from 'fastify'

/** The error must come before Fastify's own. */
const leadMs = 50

/** @param abandon stops what `step` has started. */
export function withinPluginTimeout<Result>(
  { initialConfig }: FastifyInstance,
  step: Promise<Result>,
  abandon: () => Promise<void>,
): Promise<Result> {
  const { pluginTimeout: timeoutMs = 0 } = initialConfig
  if (timeoutMs <= leadMs) return step
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      const message = `Settee has not started within Fastify's pluginTimeout of ${timeoutMs} ms; raise it, or turn it off with Fastify({ pluginTimeout: 0 })`
      reject(bootError('SETTEE_BOOT_START_TIMEOUT', message))
      abandon().catch(() => {})
    }, timeoutMs - leadMs)
    step.finally(() => clearTimeout(timer)).then(resolve, reject)
  })
}
