/** The address of each partition's journal. */
import { clusterError } from '../errors.ts'
import { addSchema, parseEngineAddress } from '../server/database/address.ts'

/** The column `cluster` has 40 characters, and a partition adds up to three. */
const maxClusterLength = 37

/**
 * Returns a function from a partition to the URL of its journal. The journal of partition 3 of the
 * cluster `shop` is named `shop.3`, in whichever database it is. It has the schema of the main
 * journal, unless its own URL has `settee_schema`.
 *
 * @param others the value of `--partition.journals`: `NUMBER=URL` or `FIRST-LAST=URL`, separated by
 *   spaces.
 * @throws SETTEE_CLUSTER_BAD_OPTION.
 */
export function locateJournals(mainUrl: string, others: string): (partition: number) => string {
  const { cluster, schema } = parseEngineAddress(mainUrl)
  if (cluster.length > maxClusterLength) {
    const message = `with partitions, ?cluster=NAME of --journal has at most ${maxClusterLength} characters`
    throw clusterError('SETTEE_CLUSTER_BAD_OPTION', message)
  }
  const urls = new Map<number, string>()
  for (const entry of others.split(/\s+/).filter((one) => one !== '')) {
    const [, first, last = first, url] = /^([1-9]\d?)(?:-([1-9]\d?))?=(.+)$/.exec(entry) ?? []
    if (url === undefined || Number(last) < Number(first)) throw badJournals()
    const inherits = schema !== undefined && !/[?&]settee_schema=/.test(url)
    const located = inherits ? addSchema(url, schema) : url
    checkUrl(located)
    for (let partition = Number(first); partition <= Number(last); partition++) {
      if (urls.has(partition)) throw badJournals()
      urls.set(partition, located)
    }
  }
  return (partition) =>
    partition === 0
      ? mainUrl
      : withCluster(urls.get(partition) ?? mainUrl, `${cluster}.${partition}`)
}

/** Returns the address without user and password. */
export function describeJournal(url: string): string {
  return parseEngineAddress(url).shown
}

function withCluster(url: string, name: string): string {
  const [address, query = ''] = url.split(/\?(.*)/s)
  const options = query.split('&').filter((one) => one !== '' && !one.startsWith('cluster='))
  return `${address}?${[...options, `cluster=${name}`].join('&')}`
}

function checkUrl(url: string): void {
  try {
    parseEngineAddress(url)
  } catch {
    throw badJournals()
  }
}

/** The message does not quote the text, which may contain a password. */
function badJournals(): Error {
  return clusterError(
    'SETTEE_CLUSTER_BAD_OPTION',
    '--partition.journals has the form "3=postgres://… 4-5=mysql://…", and names each partition once; partition 0 is always in --journal',
  )
}
