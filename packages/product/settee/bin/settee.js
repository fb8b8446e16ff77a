#!/usr/bin/env node
// Starts the command. An installed package runs the built code. A checkout runs the TypeScript
// sources, because its .npmrc sets the condition that resolves `#bin` to them. This file is plain
// JavaScript, so that an old Node can run it and start a newer one.
import module from 'node:module'
import { fileURLToPath } from 'node:url'
import { fetchedNode, findNode, isSupported, NodeNotFound, oldestNode } from './find-node.js'
import { relaunch } from './relaunch.js'

if (isSupported(process.versions.node)) runHere()
else runOnNewerNode()

function runHere() {
  if (process.argv[2] === 'mesh' && process.argv[3] === 'run') limitMemory()
  if (process.argv[2] === 'server' || process.argv[2] === 'kv') enlargeThreadPool()
  // Caches compiled code, which halves the startup time.
  module.enableCompileCache()
  import('#bin').catch((error) => {
    if (error.code !== 'ERR_MODULE_NOT_FOUND' || !String(error.url).endsWith('/dist/bin.js')) {
      throw error
    }
    const checkout = fileURLToPath(new URL('../../../..', import.meta.url))
    if (/[\\/]node_modules[\\/]/.test(checkout)) {
      fail(
        'this installation was not built, because npm did not run the script "prepare"; install it again with scripts allowed, or install the tarball of "npm pack"',
      )
      return
    }
    fail(`this checkout is not built; from anywhere, run it as: npx --prefix ${checkout} settee`)
  })
}

/**
 * Keeps a sidecar small. Under load, V8 would enlarge its young generation by tens of MB, and its
 * middle compiler would take 7 MB without making the proxy faster. The flags are set before the
 * compile cache is opened, because each set of flags needs its own cache.
 */
function limitMemory() {
  if (/semi.space/.test([...process.execArgv, process.env.NODE_OPTIONS].join(' '))) return
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--semi-space-growth-factor=1')
  setFlagsFromString('--no-maglev')
}

/**
 * Each call that hangs on a stalled disk occupies a thread of libuv's pool. The journal, the queue
 * and the archives can occupy all four default threads, and then no file of the console could be
 * read, and no host name of an alert webhook resolved. The size is read at the pool's first use.
 */
function enlargeThreadPool() {
  process.env.UV_THREADPOOL_SIZE ??= '16'
}

function runOnNewerNode() {
  const problem = `Settee needs Node ${oldestNode} or later, but this is ${process.versions.node}`
  try {
    const { path, version } = findNode((folder) =>
      report(`fetching Node ${fetchedNode} through npm into ${folder}; this happens once`),
    )
    report(`${problem}; using Node ${version} at ${path}`)
    relaunch(path)
  } catch (error) {
    if (!(error instanceof NodeNotFound)) throw error
    fail(`${problem}, and ${error.message}; install a newer Node from https://nodejs.org`)
  }
}

function report(message) {
  process.stderr.write(`settee: ${message}\n`)
}

function fail(message) {
  report(message)
  process.exitCode = 1
}
