// Lets the runner of clients/scenarios use the library. Its README has the protocol.
import { createInterface } from 'node:readline'
import { ApiError, PasskeySignIn, Phone, ProviderTokens, readInvitation, readPush } from '@meridian/client'

const phones = new Map()
const storages = new Map()
/** By phone: its PasskeySignIn, the options of its Phone, and who waits for a credential. */
const accounts = new Map()

const problem = (err) => ({ code: err instanceof ApiError ? err.code : 'other', message: err.message })
const write = (line) => console.log(JSON.stringify(line, (_, value) => (value instanceof Error ? problem(value) : value)))

async function create({ phone: name, urls, storage: storageName, tokens, tokenHangs, provider, deviceName, user, region, encryption }) {
  const items = storages.get(storageName) ?? storages.set(storageName, new Map()).get(storageName)
  const storage = { getItem: async (key) => items.get(key), setItem: async (key, value) => items.set(key, value), removeItem: async (key) => items.delete(key) }
  let at = 0
  let asked = 0
  let token = tokens && ((renew) => (tokenHangs && asked++ === 0 ? new Promise(() => {}) : tokens[renew ? ++at : at]))
  if (provider) {
    const source = new ProviderTokens(urls, storage)
    await source.signIn(provider)
    token = source.token
  }
  const options = { urls, storage, token, user, region, encryption }
  if (!deviceName) return open(name, options)
  const ask = (options) => new Promise((resolve) => {
    accounts.get(name).answer = resolve
    write({ phone: name, options })
  })
  accounts.set(name, { options, signIn: new PasskeySignIn({ urls, storage, deviceName, authenticator: { create: ask, get: ask } }) })
}

/** Makes a new phone for the sign-in that enter gives, unless one runs. */
async function signedIn({ phone: name }, enter) {
  const { options, signIn } = accounts.get(name)
  const who = await enter(signIn)
  if (who && !['online', 'offline'].includes(phones.get(name)?.state.status)) open(name, { ...options, ...who })
  return who
}

function open(name, options) {
  const phone = new Phone(options)
  phones.set(name, phone)
  phone.subscribe((state) => write({ phone: name, state }))
  phone.onMessage((message) => write({ phone: name, message }))
  write({ phone: name, state: phone.state })
}

const commands = {
  create: (_, c) => create(c),
  start: (p) => p.start(),
  stop: (p) => p.stop(),
  signOut: (p) => p.signOut(),
  networkChanged: (p) => p.networkChanged(),
  setAway: (p, c) => p.setAway(c.away),
  call: (p, c) => p.call(c.to, { video: c.video, metadata: c.metadata }),
  join: (p, c) => p.join(c.code, { name: c.name, muted: c.muted }),
  joinCall: (p, c) => p.joinCall(c.call, { muted: c.muted }),
  setMuted: (p, c) => p.setMuted(c.muted),
  connectionLost: (p) => p.connectionLost(),
  prepare: (p) => p.prepare(),
  answer: (p, c) => p.answer({ id: c.call }),
  hangUp: (p, c) => p.hangUp(c.call),
  reconnect: (p) => p.reconnect(),
  invite: (p, c) => p.invite(c.to),
  raiseHand: (p) => p.raiseHand(),
  lowerHand: (p, c) => p.lowerHand(c.users),
  admit: (p, c) => p.admit(c.users),
  remove: (p, c) => p.remove(c.users),
  mute: (p, c) => p.mute(c.users, { keep: c.keep }),
  allowUnmute: (p, c) => p.allowUnmute(c.users),
  promote: (p, c) => p.promote(c.users),
  lock: (p, c) => p.lock(c.locked),
  endForAll: (p) => p.endForAll(),
  registerPush: (p, c) => p.registerPush(c.address),
  unregisterPush: (p) => p.unregisterPush(),
  readPush: (_, c) => readPush(c.payload),
  handlePush: (p, c) => p.handlePush(c.payload),
  demoToken: (p, c) => p.api.demoToken(c.user),
  me: (p) => p.api.me(),
  history: async (p) => (await p.api.history()).calls,
  createLink: (p, c) => p.api.createLink({ title: c.title, call: c.call, hosts: c.hosts, admission: c.admission }),
  changeLink: (p, c) => p.api.changeLink(c.link, { hosts: c.hosts, admission: c.admission }),
  editHosts: (p, c) => p.api.editHosts(c.link, c.edit),
  editLists: (p, c) => p.api.editLists({ contacts: c.contacts, blocked: c.blocked }),
  withdrawLink: (p, c) => p.api.withdrawLink(c.link),
  checkLink: (p, c) => p.api.checkLink(c.code),
  credential: (_, c) => accounts.get(c.phone).answer(c.credential),
  invitation: (_, c) => accounts.get(c.phone).signIn.invitation(readInvitation(c.link).code),
  register: (_, c) => signedIn(c, (s) => s.register(readInvitation(c.link).code)),
  signIn: (_, c) => signedIn(c, (s) => s.signIn()),
  restore: (_, c) => signedIn(c, (s) => s.restore()),
  renew: async (_, c) => Boolean(await accounts.get(c.phone).signIn.current.token(true)),
  endSignIn: (_, c) => accounts.get(c.phone).signIn.signOut(),
  account: (p) => p.api.account(),
  addDevice: (p) => p.api.addDevice(),
  signOutDevice: (p, c) => p.api.signOutDevice(c.device),
  removePasskey: (p, c) => p.api.removePasskey(c.passkey),
  members: async (p) => (await p.api.members()).users,
  setUnlisted: async (p, c) => (await p.api.changeSettings({ unlisted: c.unlisted })).unlisted,
  setPhoto: async (p, c) => (await p.api.setPhoto(Buffer.from(c.image, 'base64'))).photo,
  photo: (p, c) => p.api.photo(c.user).then(async (image) => image && [...new Uint8Array(await image.arrayBuffer(), 0, 3)]),
  removePhoto: (p) => p.api.removePhoto(),
}

createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async (line) => {
  const command = JSON.parse(line)
  try {
    write({ id: command.id, result: await commands[command.do](phones.get(command.phone), command) })
  } catch (error) {
    write({ id: command.id, error })
  }
})
