import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type Recording, RecordingApi, RecordingError } from './api'
import { Consent } from './consent'
import { measures, startText, stateText } from './describe'
import { Recordings } from './recordings'

const recording = (more: Partial<Recording> = {}): Recording => ({ id: 'EG_1', state: 'complete', started_at: '2026-01-02T03:04:05Z', ...more })
const listing = (...recordings: unknown[]) => Response.json({ policy: 'asked', may_record: true, recordings })

function node(answer: (method: string) => Response | Promise<Response>) {
  const fetcher = vi.fn(async (_url: unknown, init?: RequestInit) => answer(init!.method!))
  return { fetcher, api: new RecordingApi(() => ({ url: 'wss://edge.example/base/', token: 'T' }), fetcher) }
}

describe('the API', () => {
  it('asks the connected node with the token', async () => {
    const { api, fetcher } = node(() => new Response(null, { status: 204 }))
    await api.stop('a/b')
    await api.consent(false)
    expect(fetcher.mock.calls).toMatchObject([
      ['https://edge.example/base/v1/recordings/a%2Fb/stop', { method: 'POST', headers: { Authorization: 'Bearer T' } }],
      ['https://edge.example/base/v1/recordings/consent', { method: 'PUT', body: '{"consent":false}' }],
    ])
  })
  it('keeps only links to the web', async () => {
    const { api } = node(() => listing(recording({ url: 'javascript:alert(1)' }), null, recording({ url: 'https://s/v.mp4' })))
    expect((await api.list()).recordings.map((r) => r.url)).toEqual([undefined, 'https://s/v.mp4'])
  })
  it.each([
    [() => Response.json({ error: 'the disk is full', hint: 'try again in a moment' }, { status: 507 }), 'The disk is full.'],
    [() => Response.json({ error: 'recording EG_1 serves the same request already' }, { status: 409 }), 'being recorded already'],
    [() => new Response('', { status: 401 }), 'Join the call again'],
    [() => new Response('<html>', { status: 502 }), 'status 502'],
    [() => new Response('<html>'), 'does not offer recordings'],
    [() => Promise.reject(new TypeError('Failed to fetch')), 'cannot be reached'],
  ])('explains failure %#', (answer, words) => expect(node(answer).api.list()).rejects.toThrow(words))
})

describe('the list', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())

  it('is polled quickly while a recording changes, slowly otherwise, and only while it is shown', async () => {
    let state: Recording['state'] = 'ending'
    const { api, fetcher } = node(() => listing(recording({ state })))
    const hide = new Recordings(api).subscribe(() => undefined)
    await vi.advanceTimersByTimeAsync(2500)
    expect(fetcher).toHaveBeenCalledTimes(3)
    state = 'complete'
    await vi.advanceTimersByTimeAsync(9000)
    expect(fetcher).toHaveBeenCalledTimes(4)
    hide()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(fetcher).toHaveBeenCalledTimes(4)
  })
  it('stays when the token expires, and is not asked for again', async () => {
    let valid = true
    const { api, fetcher } = node(() => (valid ? listing(recording()) : new Response('', { status: 401 })))
    const list = new Recordings(api)
    list.subscribe(() => undefined)
    valid = false
    await vi.advanceTimersByTimeAsync(60_000)
    expect(fetcher).toHaveBeenCalledTimes(2)
    expect(list.getSnapshot()).toMatchObject({ listing: { recordings: [{ id: 'EG_1' }] }, stale: expect.stringContaining('no longer valid') })
  })
  it('ignores an answer that a newer one has overtaken', async () => {
    const pending: ((r: Response) => void)[] = []
    const list = new Recordings(node(() => new Promise((answer) => pending.push(answer))).api)
    list.subscribe(() => undefined)
    void list.refresh()
    pending[1]!(listing())
    await vi.advanceTimersByTimeAsync(1)
    pending[0]!(listing(recording()))
    await vi.advanceTimersByTimeAsync(1)
    expect(list.getSnapshot().listing?.recordings).toEqual([])
  })
  it('starts once for a double click, and says why that failed', async () => {
    const { api, fetcher } = node(() => Response.json({ error: 'no bucket' }, { status: 503 }))
    const list = new Recordings(api)
    await Promise.all([list.start('grid'), list.start('grid')])
    expect(fetcher).toHaveBeenCalledTimes(1)
    expect(list.getSnapshot()).toEqual({ busy: false, problem: { title: 'The recording did not start', text: 'No bucket.' } })
  })
})

describe('consent', () => {
  const attributes = (policy: string, answer = '') => ({ 'meridian.recording': policy, 'meridian.consent': answer })
  const setUp = () => {
    const send = vi.fn<(consent: boolean) => Promise<void>>(async () => undefined)
    return { send, consent: new Consent({ consent: send }, () => undefined) }
  }

  it.each([
    ['told', '', true, true], ['told', 'no', false, false], ['told', 'yes', true, false],
    ['asked', '', false, true], ['asked', 'no', false, false], ['asked', 'yes', true, false],
    ['required', '', false, true], ['required', 'no', false, true], ['required', 'yes', true, false],
    ['', '', true, false],
  ])('policy %j with answer %j: included %j, question %j', (policy, answer, included, open) => {
    const { consent } = setUp()
    consent.update(true, attributes(policy, answer))
    expect(consent.view).toMatchObject({ included, open })
  })
  it('shows the notice again for the next recording', () => {
    const { consent } = setUp()
    consent.acknowledge()
    consent.update(true, attributes('told'))
    expect(consent.view?.open).toBe(false)
    consent.update(false, attributes('told'))
    expect(consent.view).toBeUndefined()
    consent.update(true, attributes('told'))
    expect(consent.view?.open).toBe(true)
  })
  it('does not show a refusal that has not arrived', async () => {
    const { consent, send } = setUp()
    send.mockRejectedValue(new RecordingError('Away.'))
    await consent.answer(false)
    consent.update(true, attributes('told'))
    expect(consent.view).toMatchObject({ included: true, open: true, problem: 'Away.' })
  })
  it.each([[false, 2], [true, 1]])('after the answer %j and a move to another node, has sent %i', async (answer, sent) => {
    const { consent, send } = setUp()
    await consent.answer(answer)
    await consent.repeatRefusal()
    expect(send.mock.calls).toEqual(Array(sent).fill([answer]))
  })
})

it('describes recordings', () => {
  expect(stateText(recording({ state: 'ending', progress: 0.426 }))).toBe('Making the video, 42\u00a0%')
  expect(measures(recording({ duration_ms: 3_725_000, size: 1_240_000_000 }))).toEqual(['1:02:05', '1.2\u00a0GB'])
  expect(stateText(recording({ state: 'failed', error: 'the call was encrypted end to end: compose it with its key' }))).toBe('Encrypted')
  expect(measures(recording())).toEqual([])
  expect(startText(recording({ started_at: '' }))).toBe('EG_1')
})

it('tells somebody who has agreed to a recording when a broadcast begins', async () => {
  const consent = new Consent({ consent: () => Promise.resolve() }, () => undefined)
  const recorded = { 'meridian.recording': 'asked', 'meridian.consent': 'yes' }
  const after = (attributes: Record<string, string>) => (consent.update(true, attributes), consent.view)
  expect(after(recorded)?.open).toBe(false)
  expect(after({ ...recorded, 'meridian.broadcast': 'true' })).toMatchObject({ open: true, broadcast: true })
  await consent.answer(true)
  expect(after({ ...recorded, 'meridian.broadcast': 'true' })?.open).toBe(false)
})

it.each(['told', 'asked'])('tells somebody who knows of a broadcast of each recording, under the policy %s', async (policy) => {
  const consent = new Consent({ consent: () => Promise.resolve() }, () => undefined)
  const live = { 'meridian.recording': policy, 'meridian.broadcast': 'true', ...(policy === 'asked' && { 'meridian.consent': 'yes' }) }
  const after = (recorded: string) => (consent.update(true, { ...live, 'meridian.recorded': recorded }), consent.view)
  const close = async () => (policy === 'told' ? consent.acknowledge() : consent.answer(true))
  after('false')
  await close()
  for (let round = 0; round < 2; round++) {
    expect(after('false')?.open).toBe(false)
    expect(after('true')).toMatchObject({ open: true, broadcast: true, recorded: true })
    await close()
    expect(after('true')?.open).toBe(false)
  }
})
