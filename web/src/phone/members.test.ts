import type { Call, Member, Presence, User } from '@meridian/client'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { deviceName } from '../devicename'
import { distinctNames, keyChanges, knownPeople, profileOf, whoIs } from './members'
import { pageForPasskeys } from './passkeys'
import { Photos } from './photos'

const at = '2027-01-04T12:00:00Z'
const me = { id: 'ada', contacts: ['bob'], devices: [] } as unknown as User
const listing = (...members: Member[]) => new Map(members.map((m) => [m.user, m]))

afterEach(() => void vi.unstubAllGlobals())

describe('whom a text names', () => {
  const members = listing(
    { user: 'kim-1', name: 'Alex Kim' }, { user: 'kim-2', name: 'ALEX KIM' }, { user: 'bob', name: 'Bob' },
  )
  const invitations = [
    { user: 'ada', name: 'Ada' }, { user: 'u7', name: 'Zoë Ng' }, { user: 'g', name: 'Gil', guest: true }, { user: '' },
  ]
  const people = knownPeople({ me, presence: {}, members, history: [{ invitations }] as Call[] })

  it.each([
    ['zoe  NG', ['u7']], ['u7', ['u7']], ['Bob', ['bob']], ['Alex Kim', ['kim-1', 'kim-2']],
    ['Alex', []], ['Ada', []], ['Gil', []],
  ])('%s: %j', (text, users) => {
    expect(whoIs(text, people).map((p) => p.user)).toEqual(users)
  })
})

describe('what is known of a user', () => {
  const members = listing({ user: 'bob', name: 'Bob', photo: 'old' })
  const bob = (presence: Omit<Presence, 'user'>) => profileOf({ me, members, presence: { bob: { user: 'bob', ...presence } } }, 'bob')

  it('comes from the presence, also if that has no photo any more', () => {
    expect(bob({ status: 'online', name: 'Robert' })).toEqual({ user: 'bob', name: 'Robert' })
  })

  it('comes from the members if the presence is not shared', () => {
    expect(bob({ status: 'unknown' })).toEqual({ user: 'bob', name: 'Bob', photo: 'old' })
  })

  it('includes new keys only of contacts and of people in calls', () => {
    const changed = listing(...['ada', 'bob', 'chandra', 'stranger'].map((user) => ({ user, name: user, keys_changed_at: at })), { user: 'dora', name: 'Dora' })
    const history = [{ invitations: ['ada', 'bob', 'chandra', 'dora'].map((user) => ({ user })) }] as Call[]
    expect(keyChanges('ada', { me, presence: {}, members: changed, history }).map((c) => c.user)).toEqual(['bob', 'chandra'])
  })
})

it('loads each version of a photo once, and again after a failure', async () => {
  const get = vi.fn<() => Promise<Blob>>().mockRejectedValueOnce(new Error('offline')).mockResolvedValue(new Blob(['jpeg']))
  const photos = new Photos(get)
  expect(await photos.load('bob', '1')).toBeUndefined()
  const first = await photos.load('bob', '1')
  expect(await (await fetch(first!)).text()).toBe('jpeg')
  expect(await photos.load('bob', '1')).toBe(first)
  expect(await photos.load('bob', '2')).not.toBe(first)
  await expect(fetch(first!)).rejects.toThrow()
  expect(get).toHaveBeenCalledTimes(3)
})

it.each([
  ['https://call.example.org', undefined],
  ['https://eu.call.example.org', undefined],
  ['https://us.call.example.org', 'https://call.example.org/?project=shop&app='],
  ['https://call.example.org:8443', 'https://call.example.org/?project=shop&app='],
])('leads from %s to the page for passkeys: %s', (origin, page) => {
  vi.stubGlobal('location', new URL(origin))
  const passkeys = { url: 'https://call.example.org?project=shop', origins: ['android:apk-key-hash:abc', 'https://eu.call.example.org'] }
  expect(pageForPasskeys({ web_push_key: '', passkeys })).toBe(page)
})

it.each([
  ['iPhone · Chrome', 5, 'Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) CriOS/130.0 Mobile/15E148 Safari/604.1'],
  ['iPad · Safari', 5, 'Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.0 Safari/605.1.15'],
  ['Android · Edge', 5, 'Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/130.0.0.0 Mobile Safari/537.36 EdgA/130.0.0.0'],
  ['Mac · Firefox', 0, 'Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:132.0) Gecko/20100101 Firefox/132.0'],
  ['', 0, 'curl/8.0'],
])('names a device "%s"', (name, maxTouchPoints, userAgent) => {
  expect(deviceName({ userAgent, maxTouchPoints })).toBe(name)
})

it('shows the name of a contact whose presence is unknown, and tells namesakes apart', () => {
  const sam = profileOf({ presence: { sam1: { user: 'sam1', name: 'Sam Lee', status: 'unknown' } } }, 'sam1')
  const people = [sam, { user: 'sam2', name: 'Sam Lee' }, { user: 'bob', name: 'Bob' }]
  expect(people.map(distinctNames(people))).toEqual(['Sam Lee (sam1)', 'Sam Lee (sam2)', 'Bob'])
})
