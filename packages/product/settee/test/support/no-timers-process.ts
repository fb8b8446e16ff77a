/**
 * For `--import`: after SIGINT or SIGTERM, no timer of the process fires, so a stop that waits for
 * one never ends.
 */
let isStopping = false
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => (isStopping = true))

for (const name of ['setTimeout', 'setInterval'] as const) {
  const real = globalThis[name]
  const start = (callback: (...args: unknown[]) => void, delayMs: number, ...args: unknown[]) =>
    real(() => {
      if (!isStopping) callback(...args)
    }, delayMs)
  Object.assign(globalThis, { [name]: start })
}
