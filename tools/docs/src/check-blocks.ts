/** Checks the code blocks of Markdown pages, each in its language. */
import { checkOtherBlock } from './other-blocks.ts'
import { findCodeBlocks, type Page } from './pages.ts'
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
