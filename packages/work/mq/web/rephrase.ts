/** The queue's messages name commands. Where a page has a control for one, the console names that. */
import { withWrittenTopics } from '../src/protocol/topic-name.ts'

const controls: readonly (readonly [RegExp, string])[] = [
  [/run `settee mq redrive [^`]*`/, 'use "Redrive all" on the page of the group'],
  [/run `settee mq unsubscribe [^`]*`/, 'use "Unsubscribe" on its page'],
  [/what `settee mq dead-letters [^`]*` lists/, 'them on the page of the group'],
  [/`settee mq resume [^`]*`/, '"Resume" on its page'],
  [/`settee mq open [^`]*`/, '"Open topic" on its page'],
  [/`settee mq dismiss`/, '"Dismiss" on the page "Messages"'],
  [/list them with `settee mq halves`.*/, 'select and decide them on the page of the topic'],
  [/with `settee mq (halves` and .*end-halves|show [^`]*)`/, 'on the page of the topic'],
  [/执行 settee mq resume \S+ 恢复/, '在消费组页面点击“恢复消费”'],
  [/执行 settee mq open \S+ 开放/, '在主题页面点击“开放主题”'],
]

export function rephrase(message: string): string {
  return controls.reduce(
    (text, [command, control]) => text.replace(command, control),
    withWrittenTopics(message),
  )
}
