/** Replaces methods of global objects and named exports of Node's modules, and restores them. */
import * as childProcess from 'node:child_process'
import * as crypto from 'node:crypto'
import * as dns from 'node:dns'
import * as fs from 'node:fs'
import * as fsPromises from 'node:fs/promises'
import * as http from 'node:http'
import * as https from 'node:https'
import { syncBuiltinESMExports } from 'node:module'
import * as net from 'node:net'
import * as os from 'node:os'
import * as nodeProcess from 'node:process'
import * as timers from 'node:timers'
import * as timerPromises from 'node:timers/promises'

export type Callable = (...args: unknown[]) => unknown
type Methods = Record<string, Callable>

/** The modules that have a source of nondeterminism, and those that tests often mock. */
// prettier-ignore
const namespaces: readonly object[] = [
  crypto, nodeProcess, timers, timerPromises, childProcess, dns, fs, fsPromises, http, https, net, os,
]

export class Patches {
  readonly #applied: { holder: Methods; key: string; original: Callable; patch: Callable }[] = []

  /** Patches an inherited method on its prototype, and skips one that is missing or read-only. */
  apply(owner: object | undefined, key: string, replace: (original: Callable) => Callable): void {
    let holder = owner as Methods | null | undefined
    while (holder && !Object.hasOwn(holder, key)) holder = Object.getPrototypeOf(holder) as Methods
    const original = holder?.[key]
    if (!holder || typeof original !== 'function') return
    const patch = replace(original)
    if (patch !== original && Reflect.set(holder, key, patch))
      this.#applied.push({ holder, key, original, patch })
  }

  /** Leaves a method that other code has replaced in the meantime. */
  restore(): void {
    for (let last = this.#applied.pop(); last !== undefined; last = this.#applied.pop())
      if (last.holder[last.key] === last.patch) last.holder[last.key] = last.original
  }
}

/**
 * Changes what `import { name }` gives, and leaves the modules' objects as they are. Node can only
 * copy all exports of all its modules, so the test's mocks are taken away for that moment.
 * Otherwise they would stay in the named imports for ever.
 */
export function replaceNamedExports(
  replace: (exported: Callable, owner: object, key: string) => Callable,
): void {
  const patches = new Patches()
  try {
    for (const namespace of namespaces) {
      const owner = (namespace as { default: object }).default
      for (const [key, exported] of Object.entries(namespace))
        if (typeof exported === 'function')
          patches.apply(owner, key, () => replace(exported as Callable, owner, key))
    }
    syncBuiltinESMExports()
  } finally {
    patches.restore()
  }
}
