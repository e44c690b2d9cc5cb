import type { Call, Phone, User } from '@meridian/client'
import { afterEach, expect, it, vi } from 'vitest'
import { Line } from './line'

const allowDirect = vi.hoisted(() => vi.fn())
vi.mock('../call/session', () => ({
  Session: class {
    data = {}
    allowDirect = allowDirect
    subscribe() {}
    start() {}
  },
}))

afterEach(() => void vi.unstubAllGlobals())

it('lets a call go direct only with a contact', async () => {
  vi.stubGlobal('location', new URL('https://mesh.example.org/'))
  vi.stubGlobal('addEventListener', () => undefined)
  const record = { id: 'c', state: 'active', direct: true, invitations: [{ user: 'alice' }, { user: 'eve' }] } as Call
  const call = { phase: 'active', record, connection: { url: 'wss://edge', token: 'token', edges: [] } }
  const client = { state: { user: 'alice', call, joinable: [] }, subscribe: () => () => undefined } as unknown as Phone
  const line = new Line(client, { video: 360, codec: 'vp8' })
  await new Promise<void>((bound) => line.subscribe(bound))
  expect(allowDirect).toHaveBeenLastCalledWith('never') // The contacts are not loaded yet.

  const alice = (contacts: string[]): User => ({ id: 'alice', direct: true, contacts, devices: [] })
  line.setUser(alice(['bob']))
  expect(allowDirect).toHaveBeenLastCalledWith('never')
  line.setUser(alice(['eve']))
  expect(allowDirect).toHaveBeenLastCalledWith('no_worse')
})
