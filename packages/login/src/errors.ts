/** The closed error table of `login`. */
import { defineErrors, type ErrorFactory } from '@settee/kit'

const loginErrors = {
  SETTEE_LOGIN_BAD_OPTION: { retryable: false, summary: 'Settings with which no login works.' },
  SETTEE_LOGIN_OFF: { retryable: false, summary: 'The control plane runs without a login.' },
  SETTEE_LOGIN_NO_USER: { retryable: false, summary: 'There is no user of that name.' },
  SETTEE_LOGIN_REFUSED: {
    retryable: false,
    summary: 'A change does not fit the users that there are.',
  },
  SETTEE_LOGIN_NO_ROLE: {
    retryable: false,
    summary: 'The provider knows the person, but gives them no role.',
  },
} as const

export const loginError: ErrorFactory<keyof typeof loginErrors> = defineErrors(loginErrors)
