/** One node of the control plane. The arguments are its data folder, and then its flags. */
import { reportReady } from '@settee/bench'
import { createControlPlane } from '@settee/server'
import { profiling } from './profiling.ts'

const [dataDir, ...flags] = process.argv.slice(2) as [string, ...string[]]
const ports = ['http', 'tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
const argv = [...ports, ...flags, '--log.level=error']
const { listeners } = await createControlPlane({ dataDir }).start({ argv })
reportReady(listeners.find(({ name }) => name === 'http')!.address, profiling)
