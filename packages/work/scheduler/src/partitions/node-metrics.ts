/** The metrics of a node that has partitions. */
import { leaderMeter, type AppContext } from '@settee/boot/internal'
import { metrics } from '../metrics.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { MeasurementRelay, recordAll, type Measurements } from './measurement-relay.ts'
import type { Partition } from './partition.ts'
import type { CallPartition } from './services.ts'

interface Source {
  readonly ctx: AppContext
  readonly main: Scheduler
  readonly led: ReadonlyMap<number, Partition>
  readonly call: CallPartition
}

const service = 'partition.measure'

/** Returns the meter for the node's further partitions. */
export function measurePartitions({ ctx, main, led, call }: Source): MeasurementRelay {
  const { clock, meter } = ctx
  metrics.register(meter, { settee_partition_leaders: () => led.size })
  metrics.register(leaderMeter(ctx), {
    settee_partition_partitions: () => main.state.partition?.layout.journalIds.length ?? 1,
    settee_partition_unreachable: () => led.get(0)?.collector.unreachableCount ?? 0,
    settee_partition_outbox_messages: () => led.get(0)?.collector.outboxSize ?? 0,
  })
  main.services.set(service, (batch: readonly Measurements[]) => recordAll(meter, batch))
  const send = (request: readonly Measurements[]) => call(0, 'module', { name: service, request })
  return new MeasurementRelay({ clock, meter, send })
}
