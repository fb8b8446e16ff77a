/**
 * Importing this module throws if the Node version is too old, with one sentence that names the
 * required version. Entry points import it first.
 *
 * Node links all modules before it runs any of them. A named import of an API that Node 20 lacks
 * would therefore fail before this check, with a message that names no version. Code that an entry
 * point loads must get such APIs from a default import or from `process.getBuiltinModule`.
 */

/** The same as "engines" in the manifests. */
const [oldestMajor, oldestMinor] = [26, 10]

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < oldestMajor || (major === oldestMajor && minor < oldestMinor)) {
  const message = `Settee needs Node ${oldestMajor}.${oldestMinor} or later, but this is Node ${process.versions.node}.`
  const error = new Error(message)
  error.stack = `Error: ${message}`
  throw Object.defineProperty(error, 'code', { value: 'SETTEE_NODE_TOO_OLD' })
}
