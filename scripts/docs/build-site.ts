/**
 * `npm run docs:site`: builds the manual into a static site with a search, in `tools/docs/site/dist`.
 * The first run installs the generator, VitePress, which `npm ci` leaves out.
 */
import '../answer-help.ts'
import { execSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { createSidebars } from '@settee/docs/navigation'
import { readPages, rootDirectory, type Page } from '@settee/docs/pages'

const siteDirectory = join(rootDirectory, 'tools', 'docs', 'site')
const pagesDirectory = join(siteDirectory, 'pages')
const pages = readPages(['docs/**/*.md', '{ARCHITECTURE,CONTRIBUTING,CHANGELOG}.md'])
const published = new Set(pages.map(({ path }) => path))
/** Links lead to these pages, but the search does not. */
const contributorPage = /^(docs\/(internals|contributing)\/|ARCHITECTURE|CONTRIBUTING)/
const link = /(!?)\[([^\]\n]*)\]\(([^)#\s]*)(#[^)\s]*)?\)/g

rmSync(pagesDirectory, { recursive: true, force: true })
cpSync(join(rootDirectory, 'docs', 'images'), join(pagesDirectory, 'images'), { recursive: true })
for (const page of pages) {
  const file = join(pagesDirectory, sitePathOf(page.path))
  mkdirSync(dirname(file), { recursive: true })
  const frontMatter = contributorPage.test(page.path) ? '---\nsearch: false\n---\n' : ''
  writeFileSync(file, frontMatter + convertPage(page))
}
const indexes = pages
  .filter(({ path }) => /^docs\/([^/]+\/)?README\.md$/.test(path))
  .map((page) => ({ path: sitePathOf(page.path), text: convertPage(page) }))
writeFileSync(join(pagesDirectory, 'sidebars.json'), JSON.stringify(createSidebars(indexes)))

const options = { cwd: siteDirectory, stdio: 'inherit' } as const
if (!existsSync(join(siteDirectory, 'node_modules', '.package-lock.json'))) {
  execSync('npm ci --prefix . --include=peer --ignore-scripts --no-audit --no-fund', options)
}
execSync('node node_modules/vitepress/bin/vitepress.js build', options)
console.log(`The site is in ${join(siteDirectory, 'dist')}`)

function sitePathOf(path: string): string {
  return path.replace(/^docs\//, '').replace(/README\.md$/, 'index.md')
}

/** Removes comments, and turns a link to a file that the site lacks into that file's path. */
function convertPage({ path, text }: Page): string {
  return text
    .replaceAll(/^ *<!--[^]*?-->/gm, '')
    .replaceAll(link, (whole, image: string, label: string, file: string, anchor = '') => {
      if (file === '' || /^[a-z]+:/.test(file)) return whole
      const target = posix.join(posix.dirname(path), file)
      if (image === '' && !published.has(target)) {
        return label.includes(posix.basename(target)) ? label : `${label} (\`${target}\`)`
      }
      return `${image}[${label}](/${sitePathOf(target)}${anchor})`
    })
}
