/** The sentences of the pages of traces. */
import { defineWords } from '@settee/console/words'
import { en } from './en.ts'
import { zh } from './zh.ts'

export const observeWords = defineWords(en, zh, {
  'story.trace': '链路开始：{durationMs} 毫秒，{spanCount} 个 Span',
  'story.traceFailed': '链路开始：{durationMs} 毫秒，{spanCount} 个 Span，{errorCount} 个失败',
  'story.logged': '日志：{message}',
  'story.lockWait': '为行 {row} 等待了 {waitedMs} 毫秒',
})
