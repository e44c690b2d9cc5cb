import { Encryption_Type, type Room } from 'livekit-client'
import { createElement } from 'react'
import { renderToStaticMarkup } from 'react-dom/server'
import { describe, expect, it } from 'vitest'
import { isTrusted } from './data'
import { InfoPanel } from './InfoPanel'
import type { Session, Snapshot } from './session'

describe('the label of the direct path', () => {
  const label = (status?: 'on' | 'partial') => {
    const snapshot = { direct: true, tiles: [], lock: status && { status } } as unknown as Snapshot
    return /<dt>Path<\/dt><dd>(.*?)<\/dd>/.exec(renderToStaticMarkup(createElement(InfoPanel, { session: { data: { bytes: 0 } } as Session, snapshot, onClose() {} })))?.[1]
  }
  it('promises no encryption while a node can decode the microphone', () => {
    expect(label()).toBe('Direct, but the servers can still hear and see the call')
    expect(label('partial')).toBe('Direct, but the servers can still hear and see the call')
  })
  it('promises it if both encrypt with a key that no node has', () => {
    expect(label('on')).toBe('Direct, encrypted end to end')
  })
})

it('believes only encrypted signals in a room with a key', () => {
  const believes = (hasE2EESetup: boolean, sent: Encryption_Type) => isTrusted({ hasE2EESetup } as Room, sent)
  expect([believes(false, Encryption_Type.NONE), believes(true, Encryption_Type.GCM), believes(true, Encryption_Type.NONE)]).toEqual([true, true, false])
})
