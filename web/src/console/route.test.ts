import { expect, it } from 'vitest'
import { hashOf, routeOf, viewOf } from './route'

it('reads the address of a live room', () => expect(routeOf('#room=Stand+Up')).toEqual({ room: 'Stand Up' }))
it('tells an empty search from none, and ignores what it does not know', () => expect([routeOf('#sessions&x=1'), routeOf('')]).toEqual([{ sessions: '' }, {}]))
it('has one spelling for the default project', () => expect(['#project=default', '#project=', '#project=shop'].map(routeOf)).toEqual([{}, {}, { project: 'shop' }]))
it.each([['', 'mesh', 'projects'], ['#room=a', 'mesh', 'projects'], ['#projects', 'projects', 'projects'], ['#meeting=a', 'sessions', 'sessions']])(
  'shows for %j the operator %s, and an administrator %s',
  (hash, operator, administrator) => expect([viewOf(routeOf(hash), true), viewOf(routeOf(hash), false)]).toEqual([operator, administrator]),
)
it('writes times readably', () => expect(hashOf({ meeting: 'a', at: '2026-12-29T14:02:00Z', session: undefined })).toBe('#meeting=a&at=2026-12-29T14:02:00Z'))
it.each(['a&session=b', '#%3A/+ ', '<img src=x>\u202e'])('keeps the name %j', (meeting) => expect(routeOf(hashOf({ meeting }))).toEqual({ meeting }))
