/** Messages and formats. This entry also works without a browser. */
export { createFormat, type Format } from './format.ts'
export {
  capitalize,
  createTranslate,
  defineMessages,
  extendMessages,
  type Language,
  type Translate,
  type Messages,
} from './translate.ts'
export { translateCatalog } from './translated-catalog.ts'
