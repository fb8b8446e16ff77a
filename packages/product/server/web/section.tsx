/** The applications section of the console. The other sections add their panels to its pages. */
import { AppstoreOutlined } from '@ant-design/icons'
import { applicationPattern, latePage, type Section } from '@settee/console/internal/web'
import { applications } from './api.ts'
import { applicationMessages } from './messages.ts'

export const section: Section = {
  api: applications,
  messages: applicationMessages,
  icon: <AppstoreOutlined />,
  group: 'top',
  order: 5,
  pages: {
    '/applications': latePage(async () => (await import('./list-page.tsx')).ListPage),
    [applicationPattern]: latePage(
      async () => (await import('./application-page.tsx')).ApplicationPage,
    ),
  },
}
