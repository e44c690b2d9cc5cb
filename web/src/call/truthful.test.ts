// What the screens of a call say about its people, and about who else gets it.
import { createElement, type FunctionComponent } from 'react'
import { renderToStaticMarkup } from 'react-dom/server'
import type { Participant } from 'livekit-client'
import { describe, expect, it } from 'vitest'
import { Consent } from '../recording/consent'
import { Question, Sign } from '../recording/Question'
import { RecordingPanel } from '../recording/RecordingPanel'
import { lockText, type LockView } from './lockwords'
import { TileView } from './TileView'
import { type Self, tilesOf } from './view'
import { WeakNetwork } from './WeakNetwork'

const html = <P extends object>(component: FunctionComponent<P>, props: Partial<P>) =>
  renderToStaticMarkup(createElement(component, props as P))

describe('somebody named Alice', () => {
  const guest = `guest_${'0a'.repeat(16)}`
  const tileOf = (identity: string, attributes: object, inCall: boolean) => {
    const p = { identity, name: 'Alice', attributes, connectionQuality: 'poor', getTrackPublication() {} }
    return tilesOf(p as unknown as Participant, { inCall } as Self)[0]!
  }

  it.each([
    [guest, { 'meridian.user': guest }],
    [`${guest}#phone`, { 'meridian.user': 'alice' }],
    ['chosen', { 'meridian.guest': 'x' }],
  ])('is marked as the guest %s', (identity, attributes) => {
    const tile = tileOf(identity, attributes, true)
    expect(html(TileView, { tile })).toMatch(/aria-label="Alice" aria-description="Guest".*>Guest: Alice</)
    expect(html(WeakNetwork, { people: [tile] })).toContain('Guest: Alice has a weak network')
  })

  it('is not marked as a user, or in a room without users', () => {
    for (const tile of [tileOf('guest_room', {}, true), tileOf('chosen', { 'meridian.guest': 'x' }, false)]) {
      expect(html(TileView, { tile })).not.toContain('Guest')
    }
  })
})

describe.each(['told', 'asked', 'required'])('under the policy %s', (policy) => {
  const said = (attributes: Record<string, string>) => ['yes', 'no'].map((answer) => {
    const consent = new Consent({ consent: () => Promise.resolve() }, () => undefined)
    consent.update(true, { 'meridian.recording': policy, 'meridian.consent': answer, ...attributes })
    const { view } = consent
    return html(Question, { view }) + html(Sign, { view }) + html(RecordingPanel, { view })
  }).join('').replace(/ (class|data-testid)="[^"]*"/g, '')

  it('a broadcast is not called a recording', () => {
    const text = said({ 'meridian.broadcast': 'true', 'meridian.recorded': 'false' })
    expect(text).toContain('This call is being broadcast')
    expect(text).not.toMatch(/record/i)
  })

  it('a recording is not called a broadcast', () => {
    expect(said({})).not.toMatch(/broadcast|viewer/i)
  })

  it('both are named, also by a node that keeps every broadcast', () => {
    for (const kept of [{ 'meridian.recorded': 'true' }, undefined]) {
      expect(said({ 'meridian.broadcast': 'true', ...kept })).toContain('broadcast · This call is being recorded')
    }
  })
})

it.each([
  ['broadcast', 'The call is being broadcast, so'],
  ['recorded', 'The call is being recorded, so'],
  ['both', 'The call is being broadcast and recorded, so'],
  [undefined, 'for a broadcast or a recording'],
])('says why encryption is off: %s', (purpose, text) => {
  expect(lockText({ status: 'off', reason: 'recording', purpose } as LockView)).toContain(text)
})
