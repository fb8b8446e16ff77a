export { createMetrics, type Metrics, type MetricsOptions } from './metrics/metrics.ts'
export { rewordLog } from './log/reword.ts'
