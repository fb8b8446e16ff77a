/** Saga in the console. */
import { SmileOutlined } from '@ant-design/icons'
import {
  Card,
  Loaded,
  linkTo,
  PageHead,
  ReasonDialog,
  useAnswer,
  useWords,
  type Section,
} from '@settee/console/web'
import { defineWords } from '@settee/console/words'
import type { ReactNode } from 'react'
import { sagaApi } from '../src/api.ts'

const api = { module: 'saga', contract: sagaApi } as const

const words = defineWords(
  { nav: 'Greetings', greet: 'Greet everybody', hint: 'One more greeting is counted.' },
  { nav: '问候', greet: '问候大家', hint: '问候次数加一。' },
)

function Greetings(): ReactNode {
  return (
    <Loaded query={useAnswer(api, 'greetings')}>
      {(all) => (
        <ul className="lines">
          {all.map(({ name, count }) => (
            <li key={name}>
              {name}: {count}
            </li>
          ))}
        </ul>
      )}
    </Loaded>
  )
}

function GreetingsPage(): ReactNode {
  const { t } = useWords(words)
  return (
    <>
      <PageHead title={t('nav')} />
      <Greetings />
      <ReasonDialog
        api={api}
        method="greet"
        request={{ name: 'everybody' }}
        action={t('greet')}
        title={t('greet')}
      >
        <p>{t('hint')}</p>
      </ReasonDialog>
    </>
  )
}

function GreetingsCard(): ReactNode {
  const { t } = useWords(words)
  return (
    <Card title={t('nav')} to={linkTo('/saga')}>
      <Greetings />
    </Card>
  )
}

export const section: Section = {
  api,
  words,
  icon: <SmileOutlined />,
  order: 90,
  pages: { '/saga': GreetingsPage },
  Card: GreetingsCard,
}
