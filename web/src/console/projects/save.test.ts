import { describe, expect, it } from 'vitest'
import { FetchError, type Sending } from '../answer'
import type { Project } from './answers'
import { limitGroups, settingGroups, type Edits, type Originals } from './fields'
import { Conflict, save } from './save'
import type { Send } from './useChange'

const opened: Project = { id: 'shop', state: 'active', version: 1, keys: [], limits: { rooms: 5 }, settings: {} }

/** Saves a form that was opened at version 1 to a node that has another project. Returns the patches that it has taken. */
async function saveTo(stored: Project, edits: Edits, originals: Originals, refuses = false) {
  const taken: object[] = []
  const send = async (_: string, { method, body }: Sending) => {
    if (method === 'PATCH') {
      if (refuses || (body as { version: number }).version !== stored.version) throw new FetchError('silent', 'refused', 409)
      taken.push(body!)
    }
    return { project: stored }
  }
  await save(send as Send, [...limitGroups, ...settingGroups], edits, originals, opened)
  return taken
}

describe('two writers of a project', () => {
  it('keep each other’s receivers', async () => {
    const theirs = { ...opened, version: 2, settings: { webhooks: [{ url: 'https://theirs' }] } }
    const taken = await saveTo(theirs, { 'settings.webhooks': [{ url: 'https://mine' }] }, { 'settings.webhooks': { entry: [], version: 1 } })
    expect(taken).toEqual([{ add_webhooks: [{ url: 'https://mine' }], version: 2 }])
  })
  it('get a conflict for the same receiver', async () => {
    const theirs = { ...opened, version: 2, settings: { webhooks: [{ url: 'https://theirs' }] } }
    const originals = { 'settings.webhooks': { entry: [{ url: 'https://old' }], version: 1 } }
    await expect(saveTo(theirs, { 'settings.webhooks': [{ url: 'https://mine' }] }, originals)).rejects.toThrow(Conflict)
  })

  const rooms: [Edits, Originals] = [{ 'limits.rooms': '9' }, { 'limits.rooms': { entry: '5', version: 1 } }]
  it('keep each other’s fields', async () => {
    expect(await saveTo({ ...opened, version: 2, limits: { rooms: 5, mbit: 1 } }, ...rooms)).toEqual([{ limits: { rooms: 9 }, version: 2 }])
  })
  it('get a conflict for the same field, unless they agree', async () => {
    const theirs = { ...opened, version: 2, limits: { rooms: 7 } }
    await expect(saveTo(theirs, ...rooms)).rejects.toMatchObject({ fields: [{ path: 'limits.rooms' }], project: theirs })
    expect(await saveTo({ ...theirs, limits: { rooms: 9 } }, ...rooms)).toHaveLength(1)
  })
  it('get a conflict for a secret, whose change does not show', async () => {
    const path = 'settings.oidc.client_secret'
    const theirs = { ...opened, version: 2, settings: { oidc: { client_secret: '(hidden)' } } }
    await expect(saveTo(theirs, { [path]: 'mine' }, { [path]: { entry: '(hidden)', version: 1 } })).rejects.toThrow(Conflict)
  })
  it('see a refusal that has another cause', () => expect(saveTo(opened, ...rooms, true)).rejects.toThrow('refused'))
})
