import { expect, it } from 'vitest'
import { changedTerms } from './hosting'

it('sends only what the host has changed', () => {
  const link = { title: 'Renamed by another host', webrtc_viewers: 100 }
  expect(changedTerms(link, { webrtc_viewers: 0 })).toEqual({ webrtc_viewers: 0 })
  expect(changedTerms(link, { title: '', webrtc_viewers: 100 })).toEqual({ title: '' })
  expect(changedTerms(link, {})).toEqual({})
})
