// The WebAuthn calls of a browser, with options and credentials as JSON.

/** Shows the platform's dialog for passkeys. Options and credentials are in WebAuthn's JSON forms, with bytes in base64url. */
export interface Authenticator {
  /** Takes PublicKeyCredentialCreationOptionsJSON, and returns RegistrationResponseJSON. */
  create(options: object): Promise<object>
  /** Takes PublicKeyCredentialRequestOptionsJSON, and returns AuthenticationResponseJSON. */
  get(options: object): Promise<object>
}

/** Reports whether this is a browser with passkeys. They need HTTPS, or localhost. */
export const hasPasskeys = (): boolean => typeof PublicKeyCredential === 'function'

const bytesOf = (text: string) => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), (c) => c.charCodeAt(0))
const textOf = (bytes: ArrayBuffer) => btoa(String.fromCharCode(...new Uint8Array(bytes))).replace(/\+/g, '-').replace(/\//g, '_').replace(/=/g, '')
const descriptors = (list: PublicKeyCredentialDescriptorJSON[] = []) => list.map((d) => ({ ...d, id: bytesOf(d.id) }))

function container(): CredentialsContainer {
  if (!hasPasskeys()) throw new DOMException('this platform has no passkeys: use HTTPS, or pass the option authenticator', 'NotSupportedError')
  return navigator.credentials
}

/** Does not use toJSON, which older browsers lack, and which throws for the credentials of some password managers. */
function jsonOf(credential: Credential | null): object {
  if (!credential) throw new DOMException('no passkey was chosen', 'NotAllowedError')
  const { id, rawId, type, authenticatorAttachment, response } = credential as PublicKeyCredential
  const r = response as Partial<AuthenticatorAttestationResponse & AuthenticatorAssertionResponse>
  const parts = (['clientDataJSON', 'attestationObject', 'authenticatorData', 'signature', 'userHandle'] as const).map((name) => [name, r[name] ? textOf(r[name]) : undefined] as const)
  return {
    id, rawId: textOf(rawId), type, authenticatorAttachment: authenticatorAttachment ?? undefined,
    clientExtensionResults: (credential as PublicKeyCredential).getClientExtensionResults(),
    response: { ...Object.fromEntries(parts), transports: r.getTransports?.() },
  }
}

/** Throws DOMException: NotAllowedError if the user cancels, and InvalidStateError if the device has a passkey of the account already. */
export const browserAuthenticator: Authenticator = {
  async create(options) {
    const o = options as PublicKeyCredentialCreationOptionsJSON
    const publicKey = { ...o, challenge: bytesOf(o.challenge), user: { ...o.user, id: bytesOf(o.user.id) }, excludeCredentials: descriptors(o.excludeCredentials) }
    return jsonOf(await container().create({ publicKey: publicKey as PublicKeyCredentialCreationOptions }))
  },
  async get(options) {
    const o = options as PublicKeyCredentialRequestOptionsJSON
    const publicKey = { ...o, challenge: bytesOf(o.challenge), allowCredentials: descriptors(o.allowCredentials) }
    return jsonOf(await container().get({ publicKey: publicKey as PublicKeyCredentialRequestOptions }))
  },
}
