/** The sentences of the pages of transactions; they come with these, after the first page. */
import { extendWords, type Translate } from '@settee/console/words'
import { en } from './en.ts'
import { txWords } from './words.ts'
import { zh } from './zh.ts'

export const pageWords = extendWords(txWords, en, zh)
type TxKey = keyof (typeof pageWords)['en']
export type TxTranslate = Translate<TxKey>
