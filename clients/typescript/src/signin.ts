// The tokens of a user who has signed in at the mesh's OpenID Connect provider. Showing the provider's page is the platform's job, as with AppAuth.
import { Api } from './api.js'
import { request, urlOf } from './edges.js'
import { ApiError } from './errors.js'
import { queryOf } from './mesh.js'
import { defaultStorage, Slot, type Storage } from './storage.js'

interface Kept {
  id_token: string
  refresh_token?: string
}

export class ProviderTokens {
  private readonly kept: Slot<Kept>
  /** A refresh token may work only once, so all who ask during a renewal share it. */
  private renewal?: Promise<string | undefined>

  /** Without a project, users sign in at the provider of the default one. Each project needs a storage of its own. */
  constructor(private readonly urls: string | string[], storage: Storage = defaultStorage(), private readonly project?: string) {
    this.kept = new Slot(storage, 'meridian.tokens')
  }

  /** Finishes a sign-in with the code from the provider's redirect, and the verifier of PKCE. Throws ApiError. */
  async signIn({ code, redirectUri, codeVerifier }: { code: string; redirectUri: string; codeVerifier: string }): Promise<void> {
    await this.keep(await this.ask({ grant_type: 'authorization_code', code, redirect_uri: redirectUri, code_verifier: codeVerifier }))
  }

  /** Takes the tokens that another library has got from the provider. */
  keep({ id_token, refresh_token }: Kept): Promise<void> {
    return this.kept.write({ id_token, refresh_token })
  }

  signOut(): Promise<void> {
    return this.kept.write(undefined)
  }

  /** Is the option token of a Phone. */
  readonly token = async (renew: boolean): Promise<string | undefined> => {
    if (!renew) return (await this.kept.read())?.id_token
    return (this.renewal ??= this.renew().finally(() => (this.renewal = undefined)))
  }

  private async renew(): Promise<string | undefined> {
    const kept = await this.kept.read()
    if (!kept?.refresh_token) return undefined
    try {
      const next = await this.ask({ grant_type: 'refresh_token', refresh_token: kept.refresh_token })
      const now = await this.kept.read()
      if (now?.id_token !== kept.id_token) return now?.id_token // The user has signed out meanwhile, or in again.
      await this.keep({ id_token: next.id_token, refresh_token: next.refresh_token ?? kept.refresh_token })
      return next.id_token
    } catch (err) {
      if (!(err instanceof ApiError) || err.code !== 'unauthorized') throw err
      const now = await this.kept.read() // Another window may have used the refresh token up.
      return now?.id_token === kept.id_token ? undefined : now?.id_token
    }
  }

  /** Asks the provider's token endpoint, or the nodes if they add a secret. Only a status of 400, 401 or 403 is a refusal for good (RFC 6749 §5.2). */
  private async ask(grant: Record<string, string>): Promise<Kept> {
    const { oidc } = await Api.at(this.urls).app(this.project)
    if (!oidc) throw new ApiError('invalid', 'the mesh has no identity provider', 'set auth.oidc on its nodes')
    const json = (res: Response | undefined) => res?.json().catch(() => undefined) as Promise<Partial<Kept & { token_endpoint: string; error: string }> | undefined>
    const endpoints = oidc.token_path
      ? [this.urls].flat().map((url) => urlOf(url, oidc.token_path!))
      : [(await json(await request(oidc.issuer, '/.well-known/openid-configuration').catch(() => undefined)))?.token_endpoint ?? []].flat()
    const init = { method: 'POST', headers: { 'Content-Type': 'application/x-www-form-urlencoded' }, body: queryOf({ ...grant, client_id: oidc.client_id }).slice(1) }
    for (const endpoint of endpoints) {
      const res = await request(endpoint, endpoint.endsWith('/') ? '/' : '', init, 10_000).catch(() => undefined)
      const { id_token, refresh_token, error } = (await json(res)) ?? {}
      if (res?.ok && id_token) return { id_token, refresh_token }
      if (error && [400, 401, 403].includes(res!.status)) throw new ApiError('unauthorized', `the identity provider refuses: ${error}`, 'sign in again', res!.status)
    }
    throw new ApiError('unreachable', 'the identity provider does not answer', 'try again in a moment')
  }
}
