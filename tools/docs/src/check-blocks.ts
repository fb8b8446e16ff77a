/**
 * `npm run docs:check [-- PATH...]`: checks the code blocks of the Markdown files below these paths,
 * by default of all. The ORM examples need `npm run setup:integration`.
 */
import '../../../scripts/answer-help.ts'
import { checkOtherBlock } from './other-blocks.ts'
import { findCodeBlocks, readPages, type Page } from './pages.ts'
import { checkTypeScriptBlocks } from './typescript-blocks.ts'

/** Its files and scripts belong to a project of `settee init`, in which its own tests run them. */
const tutorialPage = /^docs\/(zh\/)?start\/tutorial\.md$/

/** Returns one entry for each problem in the code blocks of the pages. */
export async function checkBlocks(pages: readonly Page[]): Promise<string[]> {
  const blocks = pages.filter(({ path }) => !tutorialPage.test(path)).flatMap(findCodeBlocks)
  const isTypeScript = ({ language }: { language: string }): boolean => /^tsx?$/.test(language)
  const others = await Promise.all(blocks.filter((one) => !isTypeScript(one)).map(checkOtherBlock))
  return [
    ...others.flatMap((one) => one ?? []),
    ...checkTypeScriptBlocks(blocks.filter(isTypeScript)),
  ]
}

if (import.meta.main) {
  const prefixes = process.argv.length > 2 ? process.argv.slice(2) : ['']
  const pages = readPages().filter(({ path }) => prefixes.some((one) => path.startsWith(one)))
  const problems = await checkBlocks(pages)
  const blockCount = pages.flatMap(findCodeBlocks).length
  console.log([...problems, `${problems.length} problems in ${blockCount} code blocks`].join('\n'))
  process.exitCode = problems.length === 0 ? 0 : 1
}
