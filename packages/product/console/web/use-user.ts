/**
 * The user who is logged in. The console uses the role only to explain what the user may do; the
 * control plane enforces it.
 */
import type { Role } from '@settee/kit/internal/contract'
import { createContext, useContext, useEffect, useState } from 'react'
import { askLogin } from './live/api.ts'

type User = { readonly name: string; readonly role: Role; readonly isLocal: boolean } | null

export const UserContext = createContext<User>(null)

/** Returns null unless the login, or the application that mounts the console, names a user. */
export function useUser(): User {
  return useContext(UserContext)
}

/**
 * Reloads the user after each reconnect, because another tab may have logged in as somebody else.
 */
export function useLoggedInUser(isLive: boolean): User {
  const [user, setUser] = useState<User>(null)
  useEffect(() => {
    if (isLive)
      askLogin<Record<'person', User>>('me').then(
        (me) => setUser(me.person),
        () => {},
      )
  }, [isLive])
  return user
}
