/** Preloaded into a node. Between the messages `busy` and `idle`, it keeps the main thread busy. */
const sliceMs = 2
let isBusy = false

function spin(): void {
  const untilMs = performance.now() + sliceMs
  while (performance.now() < untilMs);
  if (isBusy) setImmediate(spin)
}

process.on('message', (message) => {
  isBusy = message === 'busy'
  if (isBusy) spin()
})
process.on('disconnect', () => (isBusy = false))
process.channel?.unref()
