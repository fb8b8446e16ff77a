/** The login's section of the console. Its navigation entry shows the name of the current user. */
import { UserOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { defineMessages } from '@settee/console/internal/messages'
import { login } from './login-api.ts'
import { restoreAddress } from './return-address.ts'

restoreAddress()

const changesInChinese = {
  'change.addUser': '添加用户 {name}',
  'change.setRole': '修改 {name} 的角色',
  'change.resetPassword': '重置 {name} 的密码',
  'change.removeUser': '删除用户 {name}',
  'change.endSessions': '结束 {name} 的会话',
}

export const section: Section = {
  api: login,
  messages: defineMessages({ nav: 'Account' }, { nav: '账号' }, changesInChinese),
  icon: <UserOutlined />,
  order: 100,
  pages: { '/account': latePage(async () => (await import('./account-page.tsx')).AccountPage) },
  Entrance: latePage(async () => (await import('./login-page.tsx')).LoginPage),
}
