/** One value for each of the two servers. */
export type Side = 'rocketMq' | 'settee'
export type Pair<Value> = Record<Side, Value>

export function pairOf<Value>(create: (side: Side) => Value): Pair<Value> {
  return { rocketMq: create('rocketMq'), settee: create('settee') }
}

/** Runs concurrently for both servers. An error names its server. */
export async function onBoth<Value>(run: (side: Side) => Promise<Value>): Promise<Pair<Value>> {
  const running = pairOf((side) =>
    run(side).catch((cause: unknown) => {
      throw new Error(`${side}: ${String(cause)}`, { cause })
    }),
  )
  const [rocketMq, settee] = await Promise.all([running.rocketMq, running.settee])
  return { rocketMq, settee }
}
