// Signing in with a passkey. The library keeps and renews the tokens, of one person for each project in a browser.
import { Api, ApiError, type AppInfo, type OpenedInvitation, PasskeySignIn, type RenewingSource, type SignedIn } from '@meridian/client'
import { deviceName } from '../devicename'
import { t } from '../i18n'
import { libraryStorage, project, withProject } from '../project'
import { type Account, forgetAccount, saveAccount } from './accounts'
import { messageOf } from './describe'
import { home } from './line'
import { shareToken } from './push'
import { tabStorage } from './tab'

let library: PasskeySignIn | undefined

export const passkeys = () => (library ??= new PasskeySignIn({ urls: home(), project, storage: libraryStorage(), deviceName: deviceName(navigator) }))

/** Returns the app's URL where passkeys work, unless that is here or the project has none. */
export function pageForPasskeys({ passkeys: site }: AppInfo): string | undefined {
  if (!site?.url || [site.url, ...(site.origins ?? [])].some((url) => new URL(url).origin === location.origin)) return undefined
  const page = new URL(site.url)
  page.searchParams.set('app', '')
  return page.href
}

export const invitationLink = (page: string, code: string) => withProject(new URL(`#${new URLSearchParams({ invite: code })}`, page).href, project)

const inviteKey = 'meridian.invite'

/** Moves an invitation's code out of the address bar and the history. It returns the code also after a reload, until forgetInvitation. */
export function takeInvitation(code: string | undefined): string | undefined {
  if (!code) return tabStorage.getItem(inviteKey)
  tabStorage.setItem(inviteKey, code)
  const url = new URL(location.href)
  for (const name of ['guest', 'room', 'autojoin']) url.searchParams.delete(name) // of a tab into which the link was pasted
  url.searchParams.set('app', url.searchParams.get('app') ?? '')
  url.hash = ''
  history.replaceState(history.state, '', url)
  return code
}

export const forgetInvitation = () => void tabStorage.removeItem(inviteKey)

export const signInWithPasskey = () => enter(() => passkeys().signIn())

export function acceptInvitation(code: string, invitation: OpenedInvitation): Promise<Account> {
  return enter(() => passkeys().register(code).catch((err: unknown) => {
    if (invitation.kind === 'device' && (err as Error).name === 'InvalidStateError') return passkeys().signIn(invitation) // The passkey has come here by syncing.
    throw err
  }))
}

/** Whoever was signed in with a passkey is signed out, but only once the other has succeeded. */
async function enter(prove: () => Promise<SignedIn>): Promise<Account> {
  const former = await passkeys().restore()
  const formerToken = await former?.token(false)
  const { user, device } = await prove()
  if (former && former.user !== user) {
    forgetAccount(former.user)
    void Promise.allSettled([shareToken(former.user, undefined), formerToken && Api.at(home(), formerToken).signOutDevice(former.device)])
  }
  return saveAccount({ user, device, passkey: Date.now() })
}

/** Returns the tokens of an account, and tells seen of each one that is given out. */
export function passkeyTokens({ user }: Account, seen: (token: string | undefined) => void): RenewingSource {
  let restored: Promise<RenewingSource | undefined> | undefined
  const source = () => (restored ??= passkeys().restore().then((who) => (who?.user === user ? who.token : undefined), (err: unknown) => {
    restored = undefined
    throw err
  }))
  const token = async (renew: boolean, refused?: string) => {
    const current = await (await source())?.(renew, refused)
    seen(current)
    return current
  }
  return Object.assign(token, { signedOut: (refused: string) => source().then((s) => s?.signedOut(refused), () => undefined) })
}

/** The message for an error while a passkey is made or used. */
export function passkeyProblem(err: unknown): string {
  if (err instanceof ApiError) return messageOf(err)
  switch ((err as Error | null)?.name) {
    case 'NotAllowedError': // Browsers do not tell whether the person has cancelled, the time is up, or there is no passkey.
    case 'AbortError':
      return t('The passkey was not confirmed. Try again.')
    case 'NotSupportedError':
    case 'ConstraintError':
      return t('This device cannot keep a passkey. Turn its screen lock on, or use another device.')
    default:
      return messageOf(err)
  }
}
