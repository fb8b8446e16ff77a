/** `settee demo`: the shop of examples/shop. The build copies it into this package. */

interface ShopCli {
  runShopCommand(command: { name: string; isCalm: boolean }, argv: readonly string[]): Promise<void>
}

export async function runDemo(argv: readonly string[]): Promise<void> {
  // Resolved at run time: the shop imports this package, so the compiler must not follow it.
  const shop = (await import(import.meta.resolve('#demo'))) as ShopCli
  await shop.runShopCommand({ name: 'settee demo', isCalm: true }, argv)
}
