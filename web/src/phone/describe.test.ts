import { ApiError, type Call, type Invitation } from '@meridian/client'
import { describe, expect, it } from 'vitest'
import { endText, isMissed, summary, toCallBack } from './describe'

const at = (seconds: number) => new Date(seconds * 1000).toISOString()
const callWith = (own: Partial<Invitation>, more: Partial<Call> = {}) => ({
  from: 'alice', state: 'ended', answered_at: at(10), ...more,
  invitations: [{ user: 'alice', state: 'accepted' }, { user: 'guest', guest: true, state: 'accepted' }, { user: '', state: 'accepted' }, { user: 'bob', ...own }],
}) as Call

describe('a call in words', () => {
  it('counts the time before the user came back', () => {
    const own = { state: 'accepted' as const, earlier_s: 15, decided_at: at(40), left_at: at(52) }
    expect(summary(callWith(own), 'bob')).toBe('Incoming · 0:27')
  })

  it('says that a host has removed the user, at once and later', () => {
    const record = callWith({ state: 'accepted', removed: true, decided_at: at(20), left_at: at(95) })
    expect(endText({ reason: 'removed', record, error: new ApiError('removed', 'removed') }, 'bob')).toBe('A host has removed you from the call.')
    expect(summary(record, 'bob')).toBe('Removed by a host · 1:15')
  })

  it.each([
    ['not_connected', 'Could not connect'],
    ['limit_reached', 'Service limit reached'],
    ['join_refused', 'Refused by the server'],
    ['node_failed', 'Server failure · 0:12'],
    ['nodes_lost', 'Server failure · 0:12'],
    ['suspended', 'Service suspended · 0:12'],
    ['connection_lost', 'Connection lost · 0:12'],
    ['of a later release', 'Failed · 0:12'],
  ])('says why a call has failed: %s', (cause, text) => {
    expect(summary(callWith({ state: 'accepted', left_at: at(22) }, { outcome: 'failed', cause: cause as Call['cause'] }), 'bob')).toBe(text)
  })

  it('does not report the loss of a connection that never was', () => {
    expect(endText({ reason: 'failed', record: callWith({}, { outcome: 'failed', cause: 'not_connected' }) }, 'bob')).toBe('Could not connect')
  })

  it('is silent about an end that the user has chosen, but not about a failure', () => {
    expect(endText({ reason: 'left' }, 'bob')).toBeUndefined()
    expect(endText({ reason: 'left', problem: { title: 'No connection', text: '', retry: true } }, 'bob')).toBe('No connection')
  })

  it('does not count a meeting that the user gave up waiting for as missed', () => {
    expect(isMissed(callWith({ state: 'cancelled' }), 'bob')).toBe(true)
    expect(isMissed(callWith({ state: 'cancelled', link: 'l' }), 'bob')).toBe(false)
  })

  it('calls back neither guests, nor erased users, nor a meeting', () => {
    expect(toCallBack(callWith({}), 'bob')).toEqual(['alice'])
    expect(toCallBack(callWith({}, { link: 'l' }), 'bob')).toEqual([])
  })
})
