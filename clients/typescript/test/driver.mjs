// Lets the runner of clients/scenarios use the library. Its README has the protocol.
import { createInterface } from 'node:readline'
import { ApiError, Phone, ProviderTokens, readPush } from '@meridian/client'
import { WebSocket } from 'ws'

const phones = new Map()
const storages = new Map()

const problem = (err) => ({ code: err instanceof ApiError ? err.code : 'other', message: err.message })
const write = (line) => console.log(JSON.stringify(line, (_, value) => (value instanceof Error ? problem(value) : value)))

async function create({ phone: name, urls, storage: storageName, tokens, tokenHangs, provider, user, region, encryption }) {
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
  const phone = new Phone({ urls, storage, token, user, region, encryption, WebSocket })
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
  withdrawLink: (p, c) => p.api.withdrawLink(c.link),
  checkLink: (p, c) => p.api.checkLink(c.code),
}

createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async (line) => {
  const command = JSON.parse(line)
  try {
    write({ id: command.id, result: await commands[command.do](phones.get(command.phone), command) })
  } catch (error) {
    write({ id: command.id, error })
  }
})
