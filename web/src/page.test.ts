import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { EdgeError } from './edges'
import { cleanRoom, hue, initials, newIdentity, randomRoom } from './names'
import { inviteLink, parseParams } from './params'
import { loadPrefs, savePrefs } from './prefs'
import { deviceProblem, endProblem, joinProblem, worthAnotherEdge } from './problems'

describe('params', () => {
  it('parses all parameters', () => {
    expect(parseParams('?room=r&name=Ada%20L&region=eu-west&pc=dual&autojoin=1&video=360&client_ip=1.2.3.4', '#token=abc&key=a%20b')).toEqual({
      room: 'r', name: 'Ada L', region: 'eu-west', clientIp: '1.2.3.4', token: 'abc', key: 'a b', autojoin: true, guest: false, fromProvider: false, singlePeerConnection: false, video: 360, codec: undefined,
    })
  })
  it('has defaults and limits', () => {
    expect(parseParams('')).toEqual({ room: undefined, name: undefined, region: undefined, clientIp: undefined, token: undefined, key: undefined, autojoin: false, guest: false, fromProvider: false, singlePeerConnection: undefined, video: 720, codec: undefined })
    expect(parseParams('?codec=VP9').codec).toBe('vp9')
    expect(parseParams(`?name=${'x'.repeat(10_000)}`).name).toHaveLength(64)
  })
  it('warns of a value that it does not know, and takes the default', () => {
    const warn = vi.spyOn(console, 'warn').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    parseParams('?codec=VP9&video=720&pc=')
    expect(warn).not.toHaveBeenCalled()
    expect(parseParams('?codec=h.264&video=1080&pc=both')).toEqual(parseParams(''))
    expect(warn.mock.calls.flat()).toEqual([
      'Meridian ignores pc="both" in this link: use one of single, dual.',
      'Meridian ignores video="1080" in this link: use one of 360, 540, 720.',
      'Meridian ignores codec="h.264" in this link: use one of vp8, vp9, av1, h264.',
    ])
  })
  it.each(['Standup', ' Team  Sync ', 'Zoë/🎈', 'a&b=c#d+e', 'x'.repeat(200)])('keeps the room name %j unchanged, also in invite links', (room) => {
    expect(parseParams(`?room=${encodeURIComponent(room)}`).room).toBe(room)
    expect(parseParams(new URL(inviteLink('http://h/', room)).search).room).toBe(room)
  })
  it('creates invite links without other parameters', () => {
    expect(inviteLink('http://h:1/base/?autojoin=1&name=Ada&room=old#x', 'a room')).toBe('http://h:1/base/?room=a+room')
    const link = inviteLink('http://h:1/?name=Ada#token=t&key=old', 'r', 'a+b &c')
    expect(parseParams(new URL(link).search, new URL(link).hash)).toMatchObject({ room: 'r', name: undefined, token: undefined, key: 'a+b &c' })
  })
})

describe('names', () => {
  it('generates pronounceable room names', () => {
    expect(randomRoom()).toMatch(/^[a-z]+-[a-z]+-\d{3}$/)
    expect(randomRoom(() => 0.9999999)).toMatch(/^[a-z]+-[a-z]+-999$/)
  })
  it('normalizes typed names', () => expect(cleanRoom('  Team  Sync ')).toBe('team-sync'))
  it('gives each page load its own identity', () => {
    expect(newIdentity('Zoë Ångström')).toMatch(/^[a-z0-9-]+-[0-9a-f]{8}$/)
    expect(newIdentity('李')).toMatch(/^guest-/)
    expect(newIdentity('Ada')).not.toBe(newIdentity('Ada'))
  })
  it('returns initials and a stable colour', () => {
    expect(initials('Ada King Lovelace')).toBe('AL')
    expect(initials(' ')).toBe('?')
    expect(initials('🦊 fox')).toBe('🦊F')
    expect(hue('ada')).toBe(hue('ada'))
  })
})

describe('prefs', () => {
  it('saves and loads them', () => {
    let saved = ''
    savePrefs({ name: 'Ada', camera: 'c', cameraOn: false, microphoneOn: true }, { setItem: (_, v) => void (saved = v) })
    expect(loadPrefs({ getItem: () => saved })).toEqual({ name: 'Ada', camera: 'c', cameraOn: false, microphoneOn: true })
  })
  it.each(['null', '7', '{', '{"name":7,"cameraOn":"yes"}'])('uses defaults for %s', (text) => {
    expect(loadPrefs({ getItem: () => text })).toEqual({ name: '', cameraOn: true, microphoneOn: true })
  })
})

describe('problems', () => {
  it.each(['NotAllowedError', 'NotFoundError', 'NotReadableError', 'OddError'])('gives advice for %s', (name) => {
    const p = deviceProblem('camera', Object.assign(new Error('x'), { name }))
    expect(p.title).toMatch(/camera/i)
    expect(p.text.length).toBeGreaterThan(20)
  })
  it.each(['NotAllowedError', 'NotFoundError'])('does not offer to join after %s in a running call', (name) => {
    expect([false, true].map((inCall) => deviceProblem('microphone', { name }, inCall).text.includes('join'))).toEqual([true, false])
  })
  it('tries another edge unless the token was rejected', () => {
    expect(worthAnotherEdge({ name: 'ConnectionError', reason: 0, status: 401 })).toBe(false)
    expect(worthAnotherEdge({ name: 'ConnectionError', reason: 1 })).toBe(true)
    expect(worthAnotherEdge(new TypeError('boom'))).toBe(true)
  })
  it('distinguishes a rejection, no answer and a full mesh', () => {
    const titles = [new EdgeError('refused', 'no such room', 403), new EdgeError('unreachable', ''), new EdgeError('no-edge', ''), { name: 'ConnectionError', reason: 0 }, new Error('x')].map((e) => joinProblem(e).title)
    expect(new Set(titles).size).toBe(titles.length)
    expect(joinProblem(new EdgeError('refused', 'no such room')).text).toMatch(/^No such room\. /)
  })
  it.each([
    ['the room is full', 'The call is full'],
    ['invalid token: token is expired', 'Your link has expired'],
    ['requested room does not exist', 'There is no such room'],
    ['project shop has reached its limit of participants, 2 at once (limits.participants)', 'This service has reached a limit'],
    ['node is draining', 'The server is about to restart'],
  ])('has a message for "%s"', (message, title) => {
    // from livekit-client, and from /v1/edge or fetchRefusal
    expect(joinProblem({ name: 'ConnectionError', reason: 0, status: 403, message }).title).toBe(title)
    expect(joinProblem(new EdgeError('refused', message, 503)).title).toBe(title)
  })
  it('says that a room is pinned to regions without an edge', () => {
    const reason = 'The room is pinned to eu-west, and no node is available there: try again later.'
    expect(joinProblem(new EdgeError('no-edge', `${reason} GET /v1/status lists the nodes of each region.`, 503)).text).toBe(reason)
  })
  it('includes the time of the server', () => {
    const { text } = joinProblem(new EdgeError('refused', "invalid token: token is expired: it ended 2h ago; this node's clock says 2026-05-04 10:11:12 UTC", 401))
    expect(text).toMatch(/new one\. The server's clock says 2026-05-04 10:11:12 UTC\.$/)
  })
  it('offers a connection check if the connection may be the cause', () => {
    expect(joinProblem(new EdgeError('unreachable', '')).connection).toBe(true)
    expect(joinProblem(new Error('x')).connection).toBe(true)
    expect(endProblem('DUPLICATE_IDENTITY')?.connection).toBeUndefined()
  })
  it('shows no problem after leaving', () => {
    expect(endProblem('CLIENT_INITIATED')).toBeUndefined()
    expect(endProblem('DUPLICATE_IDENTITY')?.title).toBe('You joined from somewhere else')
    expect(endProblem(undefined)).toBeDefined()
  })
})
