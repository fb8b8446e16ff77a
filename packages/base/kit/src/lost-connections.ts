/**
 * Keeps a process alive when the database drops a connection of an application's pool. The drivers
 * report that with the event `error`, which Node throws if nothing listens. A pool replaces the
 * connection, and a statement on it rejects, so the event is only information.
 */
import type { EventEmitter } from 'node:events'
import { messageOf } from './errors.ts'
import { processLogger } from './telemetry/logger.ts'

const guardedEmitters = new WeakSet<object>()

/**
 * Turns an unhandled `error` of a pool or a pooled connection into a warning. It adds no listener,
 * so it works whichever listeners a driver or an ORM counts and removes.
 */
export function tolerateLostConnection(target: object): void {
  if (guardedEmitters.has(target)) return
  guardedEmitters.add(target)
  const emitter = target as EventEmitter
  const emit = emitter.emit.bind(emitter)
  const value = (event: string, ...values: unknown[]): boolean => {
    if (event !== 'error' || emitter.listenerCount('error') > 0) return emit(event, ...values)
    const message = `a connection of a database pool was lost: ${messageOf(values[0])}`
    processLogger.component('database').warn(message)
    return false
  }
  Object.defineProperty(emitter, 'emit', { value, configurable: true, writable: true })
}

/** Covers a pool of `pg` or a callback pool of `mysql2`, and the connections that it hands out. */
export function tolerateLostConnections(target: object): void {
  // A pool of another library has the same methods, but may have no events.
  if (!('emit' in target) || guardedEmitters.has(target)) return
  tolerateLostConnection(target)
  const pool = target as EventEmitter
  pool.on('acquire', tolerateLostConnection)
}
