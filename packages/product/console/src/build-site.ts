/**
 * Builds the console into `dist/site`. That takes about two seconds, and is skipped if the build is
 * up to date. npm runs this script after an installation and, with `--required`, before it packs a
 * package (scripts/lifecycle.js), so that the control plane always finds the console.
 */
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { promisify } from 'node:util'
import { brotliCompress, constants } from 'node:zlib'
import { messageOf } from '@settee/kit/internal'
import type * as Vite from 'vite'
import { lockCheckout } from '../../../../scripts/checkout-lock.ts'
import { consoleDir } from './internal.ts'

const rootDir = join(import.meta.dirname, '../../../..')
const webDir = join(import.meta.dirname, '..', 'web')

/** The inputs of the build. The lock file represents the dependencies. */
const sourcePatterns = [
  'package-lock.json',
  'packages/product/console/src/*.ts',
  'packages/*/*/web/**/*.*',
  'packages/*/*/src/**/api.ts',
  'packages/*/*/src/**/message-catalog.ts',
  'packages/*/*/src/labels.ts',
  'packages/base/kit/src/**/*.ts',
  'packages/calls/registry/src/{admin/scope,core/drains,health/instance}.ts',
  'packages/calls/registry/src/protocol/{endpoint,instance-checks}.ts',
  'packages/platform/access/src/core/{queue-names,resource-names}.ts',
  'packages/platform/boot/src/{archive-api,for-operators,path-fields,preconditions}.ts',
  'packages/platform/config/src/protocol/status.ts',
  'packages/platform/guard/src/{dashboard-rules,rules}.ts',
  'packages/platform/guard/src/core/{caller-limit,limit,resource-name}.ts',
  'packages/platform/observe/src/{alerts/former-names,core/readings,span-tree}.ts',
  'packages/sidecars/gateway/src/{config/names,sites/protocol,sites/try-periods,status/rows}.ts',
  'packages/transactions/tx/src/admin/{manual-steps,repair-choices,report-time}.ts',
  'packages/work/durable/src/{core/step-key,protocol/full-name,text}.ts',
  'packages/work/mq/src/{admin/*-api,half-api,protocol/topic-name}.ts',
  'packages/work/scheduler/src/{admin/views-api,statuses}.ts',
  'packages/work/workflow/src/{bulk-outcomes,external/format,job,views-api}.ts',
]

/**
 * The file that holds the hash of the inputs. It is written last, so that an incomplete build has
 * no hash and is repeated.
 */
const stampPath = join(consoleDir, 'sources.sha256')

function listSources(): string[] {
  return globSync(sourcePatterns, { cwd: rootDir, exclude: ['**/*.test.ts'] })
}

function hashSources(): string {
  const hash = createHash('sha256')
  for (const path of listSources().toSorted()) {
    hash.update(`${path}\0`).update(readFileSync(join(rootDir, path)))
  }
  return hash.digest('hex')
}

function readStamp(): string | undefined {
  try {
    return readFileSync(stampPath, 'utf8')
  } catch {
    return undefined
  }
}

async function buildSite({ build }: Pick<typeof Vite, 'build'>): Promise<void> {
  const startupScript = {
    tag: 'script',
    children: await buildStartup({ build }),
    injectTo: 'head',
  } as const
  await build({
    root: webDir,
    // Insert the startup script before Vite's tags, because it listens for their load errors.
    plugins: [
      { name: 'startup', transformIndexHtml: { order: 'pre', handler: () => [startupScript] } },
      sourceCheck,
      withoutSummaries,
    ],
    // Relative addresses, so that the site also works behind a path prefix.
    base: './',
    configFile: false,
    logLevel: 'error',
    // Every element is created through `jsx-runtime.ts`, which escapes its text.
    oxc: { jsx: { runtime: 'automatic', importSource: '#console', development: false } },
    resolve: {
      conditions: ['@settee/source', 'module', 'browser', 'production'],
      alias: { '#console/jsx-runtime': join(webDir, 'jsx-runtime.ts') },
    },
    build: {
      outDir: consoleDir,
      emptyOutDir: true,
      target: 'es2023',
      // `compressSite` does the compression, so Vite's estimate is not needed.
      reportCompressedSize: false,
      chunkSizeWarningLimit: 1000,
      rolldownOptions: {
        // Reads only the modules of antd and its icons that the console uses, which is about a
        // seventh of them.
        experimental: { lazyBarrel: true },
        // This package lacks `sideEffects: false`, so antd's button would bring all of it.
        treeshake: { moduleSideEffects: [{ test: /@rc-component[\\/]form/, sideEffects: false }] },
        output: { codeSplitting: { groups: chunkGroups } },
      },
    },
  })
}

/** Returns `web/startup.ts`, bundled with its imports, as the text of an inline script. */
async function buildStartup({ build }: Pick<typeof Vite, 'build'>): Promise<string> {
  const lib: Vite.LibraryOptions = { entry: 'startup.ts', formats: ['iife'], name: 'startup' }
  const [bundle] = (await build({
    root: webDir,
    configFile: false,
    logLevel: 'error',
    build: { lib, write: false, target: 'es2023' },
  })) as Vite.Rolldown.RolldownOutput[]
  return bundle!.output[0].code.trim()
}

/** Fails the build if it reads a file that is not hashed, because a change there would go unnoticed. */
const sourceCheck: Vite.Plugin = {
  name: 'source-check',
  generateBundle() {
    const sources = new Set(listSources())
    const unlisted = [...this.getModuleIds()]
      .map((id) => relative(rootDir, id.split('?')[0]!))
      .filter((path) => path.startsWith(`packages${sep}`) && !path.includes('node_modules'))
      .filter((path) => existsSync(join(rootDir, path)) && !sources.has(path))
    if (unlisted.length > 0) {
      throw new Error(`add these files to sourcePatterns in build-site.ts: ${unlisted.join(', ')}`)
    }
  },
}

/** The summaries of methods and fields are for the command line and OpenAPI. No page shows them. */
const withoutSummaries: Vite.Plugin = {
  name: 'without-summaries',
  enforce: 'pre',
  transform: {
    filter: { id: /[\\/]src[\\/](.*[\\/])?api\.ts$/ },
    handler: (code) =>
      code
        .replaceAll(/^ {4}summary:\s+(['"]).*\1,$/gm, '')
        .replaceAll(/\b(text|whole|flag)\(\s*(['"])(?:\\.|(?!\2).)*\2/g, "$1(''"),
  },
}

/** Libraries have their own chunks, so that they stay cached when Settee's code changes. */
const chunkGroups = [
  { name: 'react', test: /node_modules[\\/](react|react-dom|scheduler|@tanstack)[\\/]/ },
  { name: 'antd', test: /node_modules[\\/]/, tags: ['$initial' as const] },
  // These chunks also contain the modules that they import, because the first page needs all those
  // modules and one file compresses better than several.
  { name: 'app', test: /console[\\/]web[\\/]app\.tsx$/ },
  { name: 'sections', test: /[\\/]section\.tsx$/ },
]

/** Writes a Brotli-compressed `.br` file beside each text file. */
async function compressSite(): Promise<void> {
  const compress = promisify(brotliCompress)
  const paths = globSync('**/*.{html,js,css,svg}', { cwd: consoleDir })
  await Promise.all(
    paths.map(async (path) => {
      const text = await readFile(join(consoleDir, path))
      const params = { [constants.BROTLI_PARAM_QUALITY]: constants.BROTLI_MAX_QUALITY }
      await writeFile(join(consoleDir, `${path}.br`), await compress(text, { params }))
    }),
  )
}

/**
 * Returns undefined if only production dependencies are installed. An earlier build is then kept.
 */
async function loadBundler(): Promise<typeof Vite | undefined> {
  try {
    return await import('vite')
  } catch (error) {
    if (process.argv.includes('--required')) throw error
    process.stderr.write(`The web console is not built: ${messageOf(error)}\n`)
    return undefined
  }
}

async function buildIfOutdated(): Promise<void> {
  // The build empties the folder, which other builds and the bundling for `npm pack` read. The stamp
  // is read under the lock, so that a process that has waited does not build again.
  using _lock = lockCheckout('build')
  const hash = hashSources()
  const vite = readStamp() === hash ? undefined : await loadBundler()
  if (vite === undefined) return
  await rm(stampPath, { force: true })
  await buildSite(vite)
  await compressSite()
  await writeFile(stampPath, hash)
}

// A site that is up to date needs no lock, for which it might have to wait behind the compiler.
if (readStamp() !== hashSources()) await buildIfOutdated()
