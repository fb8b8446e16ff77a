/** Ends a span, and dies before that is due. */
import { processLogger, Secret, silentMeter, systemClock, systemRandom } from '@settee/kit'
import { SpanRecorder } from '../trace/recorder.ts'
import { collectorAt } from './collectors.ts'
import { Exporter } from './exporter.ts'
import { writeOtlpSpan } from './otlp-spans.ts'
import { otlpSignal } from './otlp.ts'

const identity = { name: 'shop', namespace: '', version: '', zone: '', labels: {} }
const exporter = new Exporter(otlpSignal('traces', identity, writeOtlpSpan), {
  collector: collectorAt(process.argv[2]!, new Secret('Basic a')),
  exitLimitMs: Number(process.argv[3]),
  clock: systemClock,
  random: systemRandom,
  meter: silentMeter,
  log: processLogger,
})
exporter.start()
new SpanRecorder(systemClock, exporter.add).open('client', 'last', undefined).end()
throw new Error('nobody catches it')
