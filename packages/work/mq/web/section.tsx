/** The queue's section of the console: group lag, message history and dead letters. */
import { InboxOutlined } from '@ant-design/icons'
import { lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { mq } from './api.ts'
import { cardMessages, delays, QueueCard } from './queue-card.tsx'
import { cardTexts } from './card-texts.ts'
import { rephrase } from './rephrase.ts'

export const section: Section = {
  api: mq,
  // The overview formats `delays` before the late messages have arrived.
  messages: Object.assign(
    lateMessages(
      { en: cardTexts.en.nav, zh: cardTexts.zh.nav },
      async () => (await import('./messages.ts')).queueMessages,
    ),
    cardMessages,
  ),
  icon: <InboxOutlined />,
  group: 'work',
  order: 22,
  pages: {
    '/topics': latePage(async () => (await import('./topics-page.tsx')).TopicsPage),
    '/topics/:topic': latePage(async () => (await import('./topic-page.tsx')).TopicPage),
    '/topics/:topic/groups/:group': latePage(
      async () => (await import('./group-page.tsx')).GroupPage,
    ),
    '/topics/:topic/messages/:id': latePage(
      async () => (await import('./message-page.tsx')).MessagePage,
    ),
  },
  rephrase,
  Card: QueueCard,
  applicationPanel: {
    order: 30,
    Panel: latePage(async () => (await import('./application-panel.tsx')).ApplicationPanel),
  },
  delays,
}
