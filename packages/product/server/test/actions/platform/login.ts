/** The actions on users. */
import { loginSettings, Visitor } from '../../support/login.ts'
import { Site, type Row, type Scenario } from '../row.ts'

async function start(stack: AsyncDisposableStack): Promise<Site> {
  const site = await Site.start(stack, loginSettings(stack))
  site.headers = (await new Visitor(site.url).logIn()).headers
  return site
}

interface User {
  readonly site: Site
  readonly name: string
  readonly visitor: Visitor & { readonly password: string }
  readonly promote: () => Promise<unknown>
}

/** The user is a viewer with one session. */
function ofUser(
  complete: (user: User) => Partial<Scenario> & Pick<Scenario, 'after' | 'log'>,
): Row {
  return {
    start,
    async prepare(site, name) {
      const visitor = await new Visitor(site.url, site.headers).add(name, 'viewer')
      const promote = () => site.call('login.setRole', { name, role: 'admin' })
      return {
        request: { name },
        readState: () => roleOf(site, name),
        interfere: promote,
        fail: () => ({ name: 'unknown' }),
        ...complete({ site, name, visitor, promote }),
      }
    },
  }
}

async function roleOf(site: Site, name: string): Promise<string | undefined> {
  return (await site.call('login.users')).find((one) => one.name === name)?.role
}

export const loginRows: Record<string, Row> = {
  'login.addUser': {
    start,
    prepare(site, name) {
      const add = () => site.call('login.addUser', { name, role: 'admin' })
      return {
        request: { name, role: 'viewer' },
        readState: () => roleOf(site, name),
        after: 'viewer',
        log: { message: /^added the user/, after: 'viewer' },
        interfere: add,
        fail: () => add().then(() => ({})),
        changeAgain: () => site.call('login.setRole', { name, role: 'admin' }),
      }
    },
  },
  'login.setRole': ofUser(({ name, promote }) => ({
    request: { name, role: 'operator' },
    after: 'operator',
    log: { message: /^changed the role/, before: 'viewer', after: 'operator' },
    changeAgain: promote,
  })),
  'login.resetPassword': ofUser(({ site, name, visitor: { password } }) => ({
    readState: () => new Visitor(site.url).status('login/bearer', { name, password }),
    after: 401,
    log: { message: /^reset the password/ },
  })),
  'login.removeUser': ofUser(() => ({
    after: undefined,
    log: { message: /^removed the user/, before: 'viewer' },
  })),
  'login.endSessions': ofUser(({ visitor }) => ({
    readState: () => visitor.status(),
    after: 401,
    log: { message: /^ended the sessions/ },
    interfere: 'It is meant to end the sessions that have begun meanwhile too.',
  })),
}
