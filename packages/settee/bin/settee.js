#!/usr/bin/env node
// Starts the command: the built one where the package is installed, the TypeScript sources in a
// checkout, whose .npmrc sets the condition that `#bin` is resolved by. Plain JavaScript that old
// versions of Node can read as well; on those it starts a newer Node.
import module from 'node:module'
import { fileURLToPath } from 'node:url'
import { fetchedNode, findNode, isSupported, NodeNotFound, oldestNode } from './find-node.js'
import { relaunch } from './relaunch.js'

if (isSupported(process.versions.node)) runHere()
else runOnNewerNode()

function runHere() {
  // What was compiled once is not compiled again: half of the time that a start takes.
  module.enableCompileCache()
  import('#bin').catch((error) => {
    if (error.code !== 'ERR_MODULE_NOT_FOUND' || !String(error.url).endsWith('/dist/bin.js')) {
      throw error
    }
    const checkout = fileURLToPath(new URL('../../..', import.meta.url))
    if (/[\\/]node_modules[\\/]/.test(checkout)) {
      fail(
        'this installation was not built, because npm did not run the script "prepare"; install it again with scripts allowed, or install the tarball of "npm pack"',
      )
      return
    }
    fail(`this checkout is not built; from anywhere, run it as: npx --prefix ${checkout} settee`)
  })
}

function runOnNewerNode() {
  const problem = `Settee needs Node ${oldestNode} or later, but this is ${process.versions.node}`
  try {
    const { path, version } = findNode((folder) =>
      say(`fetching Node ${fetchedNode} through npm into ${folder}; this happens once`),
    )
    say(`${problem}; using Node ${version} at ${path}`)
    relaunch(path)
  } catch (error) {
    if (!(error instanceof NodeNotFound)) throw error
    fail(`${problem}, and ${error.message}; install a newer Node from https://nodejs.org`)
  }
}

function say(sentence) {
  process.stderr.write(`settee: ${sentence}\n`)
}

function fail(sentence) {
  say(sentence)
  process.exitCode = 1
}
