/**
 * Keeps the garbage of a large control plane small. V8 lets a heap grow to four times its live size
 * before it collects, which is the fastest choice while the process is small.
 */
const largeProcessBytes = 384 * 2 ** 20
const checkIntervalMs = 1000

/** Does nothing if the user has set the flag. */
export function limitHeapGrowth(): void {
  if (/heap.growing/.test(process.execArgv.join(' '))) return
  const timer = setInterval(() => {
    if (process.memoryUsage.rss() < largeProcessBytes) return
    clearInterval(timer)
    process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=40')
  }, checkIntervalMs).unref()
}
