// Which token the console uses: one that was typed, or that of a named operator.
import { useCallback, useEffect, useMemo, useRef, useState } from 'react'
import type { Access } from './gate'
import { finishAtProvider, isBackFromProvider, isNamed, passkeys, reasonOf, signOut } from './operator'
import { stopRenewing } from './renewal'

const tokenKey = 'meridian.console'
/** A renewed token that is refused within this time is not renewed again. */
const renewAgainMs = 10_000

/** Stores the token for the lifetime of the tab, if the browser allows it. */
function storedToken(set?: string): string {
  try {
    if (set === '') sessionStorage.removeItem(tokenKey)
    else if (set) sessionStorage.setItem(tokenKey, set)
    return sessionStorage.getItem(tokenKey) ?? ''
  } catch {
    return set ?? ''
  }
}

interface Login {
  token: string
  /** Counts the sign-ins. Nothing that one of them has loaded is shown for the next. */
  attempt: number
  /** The token is that of a passkey, which the library keeps. */
  renews?: boolean
  /** The console asks for another sign-in. The text says why, and may be empty. */
  refusal?: string
}

async function firstLogin(): Promise<Login> {
  try {
    if (isBackFromProvider()) return { token: storedToken(await finishAtProvider()), attempt: 0 }
    const typed = storedToken()
    const token = typed ? undefined : await (await passkeys().restore().catch(() => undefined))?.token(false)
    return { token: token ?? typed, attempt: 0, renews: Boolean(token) }
  } catch (err) {
    return { token: '', attempt: 0, refusal: reasonOf(err) }
  }
}

let first: Promise<Login> | undefined

/** login is undefined until the page knows whether somebody is signed in. */
export function useLogin() {
  const [login, setLogin] = useState<Login>()
  const renewed = useRef({ token: '', at: 0 })
  useEffect(() => void (first ??= firstLogin()).then((found) => setLogin((now) => now ?? found)), [])
  const enter = useCallback((token: string, renews = false) => {
    if (renews) storedToken('')
    setLogin((now) => ({ token, renews, attempt: (now?.attempt ?? 0) + 1 }))
  }, [])

  const access = useMemo<Access | undefined>(() => {
    if (!login) return undefined
    const { token, renews, attempt } = login
    const change = (next: Partial<Login>) => setLogin((now) => (now === login ? { ...now, ...next } : now))
    const refused = async (message: string) => {
      const last = renewed.current
      if (!renews || (last.token === token && Date.now() - last.at < renewAgainMs)) return change({ refusal: token ? message : '' })
      const next = await Promise.resolve(passkeys().current?.token(true, token)).catch(() => undefined)
      renewed.current = { token: next ?? '', at: Date.now() }
      change(next && next !== token ? { token: next } : { refusal: message })
    }
    const leave = async () => {
      const told = await signOut(token)
      stopRenewing()
      if (renews) await passkeys().forget()
      const refusal = told ? '' : 'This browser is signed out, but the mesh could not be told: remove this device from another one'
      setLogin({ token: storedToken(''), attempt: attempt + 1, refusal })
    }
    return {
      token,
      keep: () => void (token && !renews && storedToken(token)),
      refused: (message) => void refused(message),
      replace: (token) => change({ token: storedToken(token) }),
      lock: () => (isNamed(token) ? void leave() : setLogin({ token: storedToken(''), attempt: attempt + 1 })),
    }
  }, [login])
  return { login, access, enter }
}
