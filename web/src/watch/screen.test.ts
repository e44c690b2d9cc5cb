import { expect, it } from 'vitest'
import { Screen } from './screen'

it.each([['AUDIO', false], ['VIDEO', true]])('asks for a click if the browser refuses muted %s: %s', async (tagName, blocked) => {
  const screen = new Screen({ append() {} } as unknown as HTMLElement, () => undefined)
  screen.add({ tagName, setAttribute() {}, play: () => Promise.reject(new DOMException('', 'NotAllowedError')) } as unknown as HTMLMediaElement)
  await new Promise((resolve) => setTimeout(resolve))
  expect([screen.muted, screen.blocked]).toEqual([true, blocked])
})
