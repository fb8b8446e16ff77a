/** Words, numbers and times: all of the console that needs no browser. */
export { createFormat, type Format } from './format.ts'
export {
  capitalize,
  createTranslate,
  defineWords,
  extendWords,
  type Language,
  type Translate,
  type Words,
} from './translate.ts'
