import { expect, it } from 'vitest'
import { missingText, namedBy, type Account } from './answers'

const account = (user: string, name: string): Account => ({ user, name, devices: [], passkeys: [] })

it('finds the IDs of those whose name was typed in place of an ID', () => {
  const all = [account('alex-kim', 'Alex Kim'), account('alex-2', 'ALEX KIM'), account('bob', 'bob'), account('u1', 'Bob')]
  const ids = (typed: string) => namedBy(typed, all).map((a) => a.user)
  expect([ids('alex  kim'), ids('Bob'), ids('bob'), ids('Alex'), ids('')]).toEqual([['alex-kim', 'alex-2'], ['bob', 'u1'], [], [], []])
})

it('names the nodes that an answer lacks, as they are spelled', () => {
  expect(missingText([{ node: 'eu-1', problem: 'down' }, { node: 'us-1', problem: 'no answer in time' }]))
    .toBe('It lacks the part of eu-1 (down), us-1 (no answer in time).')
})
