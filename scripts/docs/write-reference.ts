/**
 * `npm run docs:reference [-- --check]`: generates the reference pages from the code, and copies
 * the files that other pages show. With `--check` it writes nothing, and fails if a page is out of date.
 */
import '../answer-help.ts'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { readPages, rootDirectory } from '@settee/docs/pages'
import { cliFolder } from '@settee/docs/reference/cli'
import { apiFolder } from '@settee/docs/reference/entry-points'
import { renderReference } from '@settee/docs/reference/pages'
import { renderShownFiles } from '@settee/docs/shown-files'

const { values: flags } = parseArgs({ options: { check: { type: 'boolean', default: false } } })

const pages = new Map([...(await renderReference()), ...renderShownFiles()])
const folders = [apiFolder, cliFolder]
for (const folder of folders) mkdirSync(join(rootDirectory, folder), { recursive: true })
for (const [path, text] of pages) {
  if (readPages([path])[0]?.text === text) continue
  if (flags.check) process.exitCode = 1
  else writeFileSync(join(rootDirectory, path), text)
  console.log(flags.check ? `${path} is out of date` : `Wrote ${path}`)
}
for (const { path } of readPages(folders.map((folder) => `${folder}/*.md`))) {
  if (pages.has(path)) continue
  if (flags.check) process.exitCode = 1
  else rmSync(join(rootDirectory, path))
  console.log(flags.check ? `${path} describes nothing that exists` : `Removed ${path}`)
}
