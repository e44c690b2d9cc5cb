// The routes of the calls API that keep no state on the device. Every method throws ApiError.
import { ApiError } from './errors.js'
import { Mesh } from './mesh.js'
import { Tokens, type TokenSource } from './tokens.js'
import type {
  Account, AccountLink, AppInfo, Call, Erasure, Link, LinkRules, ListEdit, Measured, Meeting, Member, Presence,
  Settings, User,
} from './types.js'

const maxPhotoBytes = 16 << 20

export const callPath = (id: string, verb = '') => `/v1/calls/${encodeURIComponent(id)}${verb && `/${verb}`}`

export class Api {
  constructor(private readonly mesh: Mesh) {}

  /** Returns the routes without a Phone, as for signing in. */
  static at(urls: string | string[], token?: TokenSource): Api {
    return new Api(new Mesh(urls, new Tokens(token)))
  }

  /** Returns how users sign in, and the key for Web Push. Without a project they are those of the default one. */
  app(project?: string): Promise<AppInfo> {
    return this.mesh.request('GET', '/v1/app', { query: { project }, open: true })
  }

  /** Returns the token of one of the mesh's demo users. */
  async demoToken(user: string): Promise<string> {
    return (await this.mesh.request<{ token: string }>('POST', '/v1/app/demo', { body: { user }, open: true })).token
  }

  me(): Promise<User> {
    return this.mesh.request('GET', '/v1/users/me')
  }

  /** A list replaces the whole list: editLists changes entries. where names the screen, for the record of consents. */
  changeSettings(settings: Settings, where?: string): Promise<User> {
    return this.mesh.request('PUT', '/v1/users/me', { body: { ...settings, where } })
  }

  /** Adds and removes contacts and blocked users in one step. What another device has changed meanwhile stays. */
  editLists(edits: { contacts?: ListEdit; blocked?: ListEdit }): Promise<User> {
    return this.mesh.request('PUT', '/v1/users/me', { body: edits })
  }

  exportData(): Promise<unknown> {
    return this.mesh.request('GET', '/v1/users/me/export')
  }

  erase(): Promise<Erasure> {
    return this.mesh.request('DELETE', '/v1/users/me')
  }

  async findPeople(name: string): Promise<{ user: string; name: string }[]> {
    return (await this.mesh.request<{ users: { user: string; name: string }[] }>('GET', '/v1/users', { query: { name } })).users
  }

  /** Returns the people who have an account in the project and are not unlisted. after is next of the previous page. */
  members(after?: string): Promise<{ users: Member[]; next?: string }> {
    return this.mesh.request('GET', '/v1/members', { query: { after } })
  }

  /** Returns a user's photo as a JPEG image, or undefined if there is none. Keep it until the field photo of the user changes. */
  photo(user = 'me'): Promise<Blob | undefined> {
    return this.mesh.request<Blob>('GET', `/v1/users/${encodeURIComponent(user)}/photo`, { image: true }).catch((err: unknown) => {
      if (err instanceof ApiError && err.status === 404) return undefined
      throw err
    })
  }

  /** Takes a JPEG, PNG or WebP image of at most 16 MiB. */
  async setPhoto(image: Blob | Uint8Array<ArrayBuffer>): Promise<User> {
    // A node refuses it before it is sent in full, which a browser reports as a network error.
    if (('size' in image ? image.size : image.length) > maxPhotoBytes) throw new ApiError('invalid', 'the photo has more than 16 MiB', 'send a smaller one', 413)
    return this.mesh.request('PUT', '/v1/users/me/photo', { upload: image })
  }

  async removePhoto(): Promise<void> {
    await this.mesh.request('DELETE', '/v1/users/me/photo')
  }

  /** Returns the devices and passkeys of a user who has signed in with one. */
  account(): Promise<Account> {
    return this.mesh.request('GET', '/v1/account')
  }

  /** Makes the link and the QR code by which another device of the user gets a passkey. It withdraws this device's earlier one. */
  addDevice(): Promise<AccountLink> {
    return this.mesh.request('POST', '/v1/account/links')
  }

  /** Signs one of the user's devices out at every node. Its passkey stays. */
  async signOutDevice(id: string): Promise<void> {
    await this.mesh.request('DELETE', `/v1/devices/${encodeURIComponent(id)}`, { query: { lost: true } })
  }

  /** The last one is refused with the code last_passkey. */
  async removePasskey(id: string): Promise<void> {
    await this.mesh.request('DELETE', `/v1/account/passkeys/${encodeURIComponent(id)}`)
  }

  /** Returns the presence of the user's contacts. */
  async presence(): Promise<Presence[]> {
    return (await this.mesh.request<{ users: Presence[] }>('GET', '/v1/presence')).users
  }

  /** Returns calls, newest first. before is next of the previous page. With live, only those that have not ended, which needs no database. */
  history(query: { before?: string; limit?: number; live?: boolean } = {}): Promise<{ calls: Call[]; next?: string }> {
    return this.mesh.request('GET', '/v1/calls', { query })
  }

  call(id: string): Promise<Call> {
    return this.mesh.request('GET', callPath(id))
  }

  async reportQuality(id: string, measured: Measured): Promise<void> {
    await this.mesh.request('PUT', callPath(id, 'quality'), { body: measured })
  }

  /** Makes a link to a meeting of the user, or with call into that running call. */
  createLink(terms: { title?: string; call?: string; expires_in_s?: number } & LinkRules = {}): Promise<Link> {
    return this.mesh.request('POST', '/v1/links', { body: terms, once: true })
  }

  async links(): Promise<Link[]> {
    return (await this.mesh.request<{ links: Link[] }>('GET', '/v1/links')).links
  }

  /** What is missing in rules stays. hosts replaces all co-hosts: editHosts changes some. */
  changeLink(id: string, rules: LinkRules): Promise<Link> {
    return this.mesh.request('PUT', `/v1/links/${encodeURIComponent(id)}`, { body: rules })
  }

  /** Adds and removes co-hosts. What another device has changed meanwhile stays. */
  editHosts(id: string, hosts: ListEdit): Promise<Link> {
    return this.mesh.request('PUT', `/v1/links/${encodeURIComponent(id)}`, { body: { hosts } })
  }

  async withdrawLink(id: string): Promise<void> {
    await this.mesh.request('DELETE', `/v1/links/${encodeURIComponent(id)}`)
  }

  /** Returns what the code of a link leads to. */
  checkLink(code: string): Promise<Meeting> {
    return this.mesh.request('POST', '/v1/meeting/check', { body: { link: code }, open: true })
  }
}
