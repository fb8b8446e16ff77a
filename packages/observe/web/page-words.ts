/** The sentences of the pages of traces; they come with these, after the first page. */
import { extendWords } from '@settee/console/words'
import { en } from './en.ts'
import { observeWords } from './words.ts'
import { zh } from './zh.ts'

export const pageWords = extendWords(observeWords, en, zh)
