/** The programs that read deploy/monitoring. `npm run setup:integration` runs this file. */
import { join } from 'node:path'
import { installOnce, programsFolder } from './install.ts'

/** Installing Debian's package would start a server, so it is only unpacked. */
const unpack = `mkdir -p "$0" && cd "$0"
  apt-get download "$1" || { apt-get update && apt-get download "$1"; }
  dpkg-deb --extract ./*.deb . && rm ./*.deb`

/** Returns the folder with `prometheus` and `promtool`, and installs them at first use. */
export async function findPrometheus(): Promise<string> {
  return join(await installOnce(programsFolder, ['prometheus'], 'sh', ['-ec', unpack]), 'usr/bin')
}

/** Returns a project that has Grafana's own types of a dashboard, in `@grafana/schema`. */
export function findGrafanaSchema(): Promise<string> {
  const words = ['install', '--ignore-scripts', '--prefix']
  return installOnce(programsFolder, ['@grafana/schema@13.2.3'], 'npm', words)
}

if (import.meta.main) await Promise.all([findPrometheus(), findGrafanaSchema()])
