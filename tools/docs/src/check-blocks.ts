/** Checks the code blocks of Markdown pages, each in its language. */
import { checkOtherBlock } from './other-blocks.ts'
import { findCodeBlocks, type Page } from './pages.ts'
import { checkTypeScriptBlocks } from './typescript-blocks.ts'

/** The files and scripts of such a page belong to a project, in which its own tests run them. */
const projectPage = /^docs\/((zh\/)?start\/tutorial|embedded\/nextjs)\.md$/

/** Returns one entry for each problem in the code blocks of the pages. */
export async function checkBlocks(pages: readonly Page[]): Promise<string[]> {
  const blocks = pages.filter(({ path }) => !projectPage.test(path)).flatMap(findCodeBlocks)
  const isTypeScript = ({ language }: { language: string }): boolean => /^tsx?$/.test(language)
  const others = await Promise.all(blocks.filter((one) => !isTypeScript(one)).map(checkOtherBlock))
  return [
    ...others.flatMap((one) => one ?? []),
    ...checkTypeScriptBlocks(blocks.filter(isTypeScript)),
  ]
}
