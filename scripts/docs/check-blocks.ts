/**
 * `npm run docs:check [-- PATH...]`: checks the code blocks of the Markdown files below these paths,
 * by default of all. The ORM examples need `npm run setup:integration`.
 */
import '../answer-help.ts'
import { checkBlocks } from '@settee/docs/check-blocks'
import { findCodeBlocks, readPages } from '@settee/docs/pages'

const prefixes = process.argv.length > 2 ? process.argv.slice(2) : ['']
const pages = readPages().filter(({ path }) => prefixes.some((one) => path.startsWith(one)))
const problems = await checkBlocks(pages)
const blockCount = pages.flatMap(findCodeBlocks).length
console.log([...problems, `${problems.length} problems in ${blockCount} code blocks`].join('\n'))
process.exitCode = problems.length === 0 ? 0 : 1
