import type { SigninRedirectArgs, UserManager } from 'oidc-client-ts'

/** Returns the arguments of a sign-in for which the provider gives a refresh token. */
export async function withRefreshToken(p: UserManager): Promise<SigninRedirectArgs> {
  const offline = (await p.metadataService.getMetadata()).scopes_supported?.includes('offline_access')
  // Google has no such scope, and gives one for these parameters.
  const google = p.settings.authority === 'https://accounts.google.com'
  return {
    scope: `openid profile email${offline ? ' offline_access' : ''}`,
    extraQueryParams: google ? { access_type: 'offline', prompt: 'consent' } : undefined,
  }
}
