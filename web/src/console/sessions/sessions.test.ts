import { describe, expect, it } from 'vitest'
import { asker, type Ask, type List, type Participant, type Sample, type Verdict } from './answers'
import { foremost, lanesOf, marksOf, sessionAt, weightOf } from './lanes'
import { periodOf, routeTo, search } from './search'
import { charts, columnsOf, rangeText, spanAt, spansOf } from './series'
import { iso, lengthText, minute, momentAt, ticks, timeText, viewAround, viewOf, zoomOf } from './time'
import { endText, eventText, failedText, goesOn, isTrouble } from './words'

/** Returns the moment some seconds after 14:00 in the time zone of the test. */
const at = (seconds: number) => new Date(2026, 11, 29, 14).getTime() + seconds * 1000
const stretch = (from: number, to: number) => ({ from: at(from), to: at(to) })
const event = (seconds: number, kind: string, more = {}) => ({ at: iso(at(seconds)), kind, ...more })

function session(id: string, from: number, to: number, more: Partial<Participant> = {}): Participant {
  return { session: id, room: 'standup', identity: id, kind: 'standard', client: {}, began: iso(at(from)), until: iso(at(to)), stays: [], mos: 4.4, bad_share: 0, events: [], ...more }
}

function sample(seconds: number, loss = 0): Sample {
  const way = { loss, jitter_ms: 0, kbps: 30, layer: 0, wanted: 0, fps: 0, frozen_ms: 0 }
  return { at: iso(at(seconds)), span_ms: 5000, rtt_ms: 0, up: way, down: { ...way, loss: 0 }, node: { cpu: 0, stall_ms: 0 }, mos: 4.4 }
}

describe('time', () => {
  it('is local', () => expect(timeText(at(130))).toBe('14:02:10'))
  it('takes a time without a day for the last such time', () => {
    expect(momentAt('', '14:02', at(3600))).toBe(at(120))
    expect(momentAt('', '14:02', at(0))).toBe(new Date(2026, 11, 28, 14, 2).getTime())
    expect(momentAt('2026-12-29', '14:02', 0)).toBe(at(120))
    expect(momentAt('soon', '14:02', 0)).toBeUndefined()
  })
  it('reads a time as it is typed', () => {
    expect(['1402', '9.30', '', '24:00'].map((time) => momentAt('2026-12-29', time, 0))).toEqual([at(120), new Date(2026, 11, 29, 9, 30).getTime(), undefined, undefined])
  })
  it('says lengths', () => expect([2400, 30_000, 59_900, 90_000, 7_260_000].map(lengthText)).toEqual(['2.4 s', '30 s', '1 min', '1 min 30 s', '2 h 1 min']))
  it('puts ticks at round times', () => {
    expect(ticks(stretch(7, 50)).map((t) => t.label)).toEqual(['14:00:10', '14:00:20', '14:00:30', '14:00:40', '14:00:50'])
    expect(ticks(stretch(1, 1500)).map((t) => t.label)).toEqual(['14:05', '14:10', '14:15', '14:20', '14:25'])
    for (const seconds of [10, 80, 3600, 14_400, 43_200, 1e7]) expect(ticks(stretch(0, seconds)).length).toBeLessThanOrEqual(8)
  })

  const whole = stretch(0, 600)
  it('keeps a view within the meeting', () => {
    expect(viewAround(at(590), minute, whole)).toEqual(stretch(540, 600))
    expect(viewAround(at(300), 60 * minute, whole)).toEqual(whole)
    expect(viewAround(at(300), 1, whole)).toEqual(stretch(295, 305))
    expect(viewOf(undefined, stretch(0, 0))).toEqual(stretch(0, 10))
  })
  it('keeps a view in the address, unless it is all of the meeting', () => {
    expect(viewOf(zoomOf(stretch(100, 161), whole), whole)).toEqual(stretch(100, 161))
    expect(zoomOf(whole, whole)).toBeUndefined()
  })
  it.each(['', 'a/b', iso(at(5)), `${iso(at(50))}/${iso(at(5))}`])('shows everything for the zoom %j', (zoom) => expect(viewOf(zoom, whole)).toEqual(whole))
})

describe('the search', () => {
  const node = (answer: (params: Record<string, string | undefined>) => List) => (async (_, params) => answer(params)) as Ask
  const ids = ({ sessions }: List) => sessions.map((s) => s.session)

  it('joins the sessions of a person and of a room, the nearest first', async () => {
    const [early, there, late] = [session('early', -600, -300), session('there', 0, 200), session('late', 300, 400)]
    const ask = node((p) => {
      expect([p.from, p.to]).toEqual([iso(at(-780)), iso(at(1020))])
      return p.user ? { sessions: [late, there] } : p.room ? { sessions: [there, early], next: 'x' } : { sessions: [] }
    })
    const found = await search(ask, { sessions: 'alice', near: iso(at(120)) })
    expect([ids(found), found.more]).toEqual([['there', 'late', 'early'], true])
  })
  it('lets the node compare names if nothing matches exactly', async () => {
    const ask = node((p) => (p.search !== 'zoe' ? { sessions: [] } : p.after ? { sessions: [session('b', 0, 1)] } : { sessions: [], next: '2' }))
    const found = await search(ask, { sessions: 'zoe' })
    expect([ids(found), found.more]).toEqual([['b'], false])
  })
  it('stops comparing names, and says so', async () => {
    expect(await search(node((p) => ({ sessions: [], next: p.search && 'more' })), { sessions: 'zoe' })).toEqual({ sessions: [], more: true })
  })
  it('lists bad sessions alone, also behind an empty page', async () => {
    const ask = node((p) => (p.bad !== 'true' ? { sessions: [session('good', 0, 1)] } : p.after ? { sessions: [session('bad', 0, 1)] } : { sessions: [], next: '2' }))
    for (const sessions of ['', 'alice']) expect(ids(await search(ask, { sessions, bad: '1' }))).toEqual(['bad'])
  })
  it('finds the ID of a session in any project that the token opens', async () => {
    const ask = asker('', new AbortController().signal, async (url) => {
      if (url === 'v1/sessions/PA_a?') return Response.json({ project: 'shop', session: session('PA_a', 0, 1) })
      return String(url).startsWith('v1/sessions/') ? Response.json({ error: 'no such session' }, { status: 404 }) : Response.json({ sessions: [] })
    }, 'bank')
    expect(await search(ask, { sessions: 'PA_a' })).toMatchObject({ project: 'shop', sessions: [{ session: 'PA_a' }] })
    expect(ids(await search(ask, { sessions: 'PA_b' }))).toEqual([])
  })
  it('passes on why timelines are not stored', async () => {
    expect((await search(node(() => ({ sessions: [], not_stored: 'pinned' })), { sessions: 'zoe' })).notStored).toBe('pinned')
  })
  it('searches a whole local day, and ignores a time that is none', () => {
    expect(periodOf({ day: '2026-12-29' })).toEqual({ from: new Date(2026, 11, 29).getTime(), to: new Date(2026, 11, 30).getTime() })
    expect(periodOf({ day: 'x', near: 'y' })).toBeUndefined()
  })
  it('leads to the meeting of the session, also from a time outside it', () => {
    expect(routeTo(session('a', 0, 60), iso(at(120)))).toEqual({ meeting: 'standup', at: iso(at(60)), near: iso(at(120)), session: 'a' })
  })
  it('leaves out empty parameters, and reports the status of a refusal', async () => {
    const urls: unknown[] = []
    const ask = asker('', new AbortController().signal, async (url) => (urls.push(url), new Response('{"error":"off","hint":"turn it on"}', { status: 409 })))
    await expect(ask('/report', { room: 'a&b', at: undefined })).rejects.toMatchObject({ status: 409, message: 'off: turn it on' })
    expect(urls).toEqual(['v1/sessions/report?room=a%26b'])
  })
})

describe('lanes', () => {
  const verdict: Verdict = { from: iso(at(130)), to: iso(at(160)), cause: 'upload', text: 'Bob\u202e lost 12 %', session: 'bob', affected: ['ann', 'bob'] }
  const again = session('ann2', 320, 600, { identity: 'ann', bad_share: 0.5, events: [event(400, 'outage', { lasted_ms: 4000 })] })
  const lanes = lanesOf({ sessions: [session('ann', 0, 300), session('bob', 0, 600), session('cy', 0, 600), again], verdicts: [verdict] })

  it('keep the joins of a person together', () => {
    expect(lanes.map((l) => [l.identity, l.sessions.length, l.worst.session])).toEqual([['ann', 2, 'ann2'], ['bob', 1, 'bob'], ['cy', 1, 'cy']])
    expect([100, 315].map((s) => sessionAt(lanes[0]!, at(s)).session)).toEqual(['ann', 'ann2'])
  })
  it('tell the cause from those who suffered', () => {
    expect(lanes.map((l) => l.bands.map((b) => b.kind))).toEqual([['suffered', 'outage'], ['cause'], []])
    expect(lanes[1]!.bands[0]).toMatchObject({ ...stretch(130, 160), text: '14:02:10 to 14:02:40: Bob\\u202e lost 12 %' })
  })
  it('keep the open one and the cause when there are too many', () => {
    expect(foremost(lanes, 2, (l) => weightOf(l, stretch(100, 200), 'cy')).map((l) => l.identity)).toEqual(['bob', 'cy'])
  })
  it('merge marks that would hide each other, and keep their trouble', () => {
    const events = [...Array.from({ length: 9 }, () => event(0, 'joined')), event(1, 'disconnected'), event(300, 'resumed'), event(700, 'joined')]
    const marks = marksOf(events, stretch(0, 600))
    expect(marks.map((m) => [m.at, m.trouble])).toEqual([[at(1), true], [at(300), false]])
    expect(marks[0]!.text).toMatch(/14:00:01 Disconnected\nand 4 more$/)
  })
})

describe('charts', () => {
  const chart = (title: string) => charts.find((c) => c.title === title)!
  const spans = spansOf([sample(5), sample(10.1, 0.12), sample(30)])

  it('break their lines only where samples are missing', () => {
    const [times, up] = columnsOf(chart('Loss'), spans)
    expect(times.map((t) => t - at(0))).toEqual([1, 5000, 5001, 10_100, 25_000, 25_001, 30_000])
    expect(up).toEqual([0, 0, 12, 12, null, 0, 0])
    expect([7, 20].map((s) => spanAt(spans, at(s))?.sample.up.loss)).toEqual([0.12, undefined])
  })
  it('keep time in order when samples overlap', () => {
    expect(spansOf([sample(5), sample(5), sample(7)]).map(({ from, to }) => ({ from, to }))).toEqual([stretch(0, 5), stretch(5, 7)])
  })
  it.each(['RTT', 'Frame rate', 'Inter-region path'])('do not draw an unknown figure as 0: %s', (title) => {
    expect(new Set(columnsOf(chart(title), spans).slice(1).flat())).toEqual(new Set([null]))
  })
  it('sum up what is in view', () => {
    const loss = chart('Loss')
    expect([stretch(0, 30), stretch(26, 30), stretch(15, 20)].map((view) => rangeText(loss, loss.lines[0]!, spans, view))).toEqual(['0 to 12', '0', '–'])
  })
})

describe('words', () => {
  it.each([
    [event(0, 'muted', { detail: 'screen_share' }), 'Muted the screen', false],
    [event(0, 'outage', { detail: 'network_changed', lasted_ms: 3200 }), 'No packets for 3.2 s (network changed)', true],
    [event(0, 'ended', { detail: 'connection_lost' }), 'Connection lost', true],
    [event(0, 'ended', { detail: 'constructor' }), 'constructor', false],
    [event(0, 'of_later_release', { detail: 'a\u202e' }), 'of later release: "a\\u202e"', false],
  ])('tell %j', (e, text, trouble) => expect([eventText(e), isTrouble(e)]).toEqual([text, trouble]))
  it('name a failed node', () => {
    const lost = session('a', 0, 60, { stays: [{ node: 'n', region: 'eu', began: iso(at(0)), until: iso(at(60)), node_failed: true }] })
    expect([endText(lost, at(80)), goesOn(lost, at(80))]).toEqual(['The node failed', false])
    const ended = event(0, 'ended', { detail: 'node_failed' })
    expect([eventText(ended), isTrouble(ended)]).toEqual(['The node failed', true])
  })
  it('give failed connections as a share of the admitted joins', () => {
    const figures = { sessions: 10, minutes: 1, mos: 4, bad_share: 0 }
    expect(failedText({ ...figures, refused: 6, never_connected: 1 })).toMatch(/^25\b.*\(1\)$/)
    expect(failedText({ ...figures, refused: 10 })).toBe('–')
  })
  it('do not take the session of a failed node for one that goes on', () => {
    expect([70, 4000].map((now) => endText(session('a', 0, 60), at(now)))).toEqual(['Still in the room', 'No end was recorded'])
  })
})
