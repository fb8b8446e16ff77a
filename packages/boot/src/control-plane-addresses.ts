/**
 * Finds the ports of the control plane: applications know its HTTP address alone, and ask there for
 * the others before they connect. So a port may change, and one of several control planes may be
 * away.
 */
import { messageOf, systemClock, type Clock, type Secret } from '@settee/kit'
import { formatAddress, isLoopback, parseAddress, type AddressSource } from '@settee/wire'
import type { Overview } from './api.ts'
import { bootError } from './errors.ts'

/** Where the parts of the control plane listen. */
export interface ControlPlaneAddresses {
  /** Its HTTP addresses, as `--url` has them. */
  readonly urls: readonly string[]
  /** Whether none has told its ports when they were last asked; false before that. */
  readonly isAway: boolean
  /**
   * The address of a part, such as `tx`, for the option `address` of a client: it is asked for at
   * each attempt to connect.
   */
  addressOf(part: string): AddressSource
}

/** Longest wait for one control plane, in ms. */
const askTimeoutMs = 1000

/** @param url HTTP addresses, comma-separated; the first that answers is taken. */
export function createControlPlaneAddresses(
  url: string,
  token: Secret,
  clock: Clock,
): ControlPlaneAddresses {
  const urls = url.split(',').map((one) => one.trim().replace(/\/+$/, ''))
  let isAway = false
  return {
    urls,
    get isAway() {
      return isAway
    },
    addressOf: (part) => async () => {
      const failures: string[] = []
      let hasAnswered = false
      for (const one of urls) {
        try {
          const doors = await withinLimit(clock, (signal) => askForDoors(one, token, signal))
          hasAnswered = true
          isAway = false
          return findAddress(doors, one, part)
        } catch (error) {
          failures.push(
            `${one}: ${messageOf(error instanceof Error ? (error.cause ?? error) : error)}`,
          )
        }
      }
      isAway = !hasAnswered
      throw bootError(
        'SETTEE_BOOT_CONTROL_PLANE_UNREACHABLE',
        `the control plane does not answer (${failures.join('; ')}); start it, or correct SETTEE_URL`,
      )
    },
  }
}

/**
 * The time has to be over on the machine and on `clock`. That of a test may race ahead of any answer,
 * or stand still, and then nobody would ask again after one slow answer.
 */
async function withinLimit<Answer>(
  clock: Clock,
  ask: (signal: AbortSignal) => Promise<Answer>,
): Promise<Answer> {
  const late = new AbortController()
  const dueMs = clock.monotonic() + askTimeoutMs
  let timer = systemClock.after(askTimeoutMs, () => {
    timer = clock.after(dueMs - clock.monotonic(), () =>
      late.abort(new Error(`timeout after ${askTimeoutMs} ms`)),
    )
  })
  return ask(late.signal).finally(() => timer.cancel())
}

async function askForDoors(
  url: string,
  token: Secret,
  signal: AbortSignal,
): Promise<Overview['doors']> {
  const response = await fetch(`${url}/api/v1/system/overview`, {
    headers: token.isEmpty ? {} : { authorization: `Bearer ${token.reveal()}` },
    signal,
  })
  const body = (await response.json()) as Overview & { error?: { message: string } }
  if (body.error !== undefined) throw new Error(body.error.message)
  return body.doors
}

function findAddress(doors: Overview['doors'], url: string, part: string): string {
  const address = doors.find(({ name }) => name === part)?.address ?? ''
  // What speaks HTTP is announced for browsers.
  const parsed = parseAddress(address.replace(/^http:\/\//, ''))
  if (parsed === undefined) throw new Error(`it runs no part "${part}"`)
  // What it calls its own machine is where we found it.
  const { hostname } = new URL(url)
  const isOwn = isLoopback(parsed.host) || /^[0:.]+$/.test(parsed.host)
  return formatAddress(isOwn ? hostname.replace(/^\[|\]$/g, '') : parsed.host, parsed.port)
}
