// The page itself: the lobby, and its messages for problems.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { press } from './controls.mjs'
import { sharedURL } from './mesh.mjs'
import { allMeet, openPage, Person, until } from './people.mjs'
import { useMesh } from './scene.mjs'

describe('the page', () => {
  const scene = useMesh('page-mesh')

  scene('the lobby joins the call, through a chosen region', async ({ us, ap, room, browser, join }) => {
    const raman = await join(ap, 'Raman')
    const page = await lobby(browser, us, `?room=${room}&video=360`)
    await page.locator('.preview video').waitFor()
    await until('the nearest edge is named', async () => /Nearest/.test(await page.getByTestId('region').innerText()))
    await page.getByTestId('name').fill('Ada')
    await page.getByRole('button', { name: 'Change' }).click()
    await page.getByRole('radio', { name: /^Europe West/ }).click()
    assert.match(await page.getByTestId('region').innerText(), /Europe West\s+Your choice/)
    await page.getByTestId('join').click()

    const ada = new Person(page, 'Ada', 'eu-west')
    browser.people.add(ada)
    await ada.connected()
    await allMeet([ada, raman])
    assert.equal((await ada.stats()).region, 'eu-west')

    await press(page, 'info')
    await page.getByTestId('info-panel').getByText('Europe West').waitFor()
    await press(page, 'participants')
    await page.getByTestId('people-panel').getByText('Raman').waitFor()
    await press(page, 'invite')
    const copied = await until('the link is copied', () => page.evaluate(() => navigator.clipboard.readText()))
    assert.equal(copied, `${sharedURL(us)}/?room=${room}`)
  })

  scene('remembers the name', async ({ us, room, browser }) => {
    const page = await lobby(browser, us, `?room=${room}`)
    await page.getByTestId('name').fill('Ada Lovelace')
    await page.getByTestId('join').click()
    await page.getByTestId('leave').click()
    await page.goto(us.http)
    assert.equal(await page.getByTestId('name').inputValue(), 'Ada Lovelace')
    await page.context().close()
  })

  scene('joining works with a blocked camera', async ({ us, eu, room, browser, join }) => {
    const grace = await join(eu, 'Grace')
    const page = await lobby(browser, us, `?room=${room}&name=Ada`, () => {
      const real = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices)
      navigator.mediaDevices.getUserMedia = (wanted) => (wanted.video ? Promise.reject(new DOMException('denied', 'NotAllowedError')) : real(wanted))
    })
    await page.getByText('Camera is blocked').waitFor()
    await page.getByTestId('join').click()
    const ada = new Person(page, 'Ada', 'us-east')
    browser.people.add(ada)
    await ada.connected()
    await grace.seesAndHears(ada, { video: false })
    await ada.seesAndHears(grace)
  })

  scene('reports when no node answers, and recovers', async ({ us, room, browser }) => {
    const page = await lobby(browser, us, `?room=${room}&name=Ada`)
    await until('the list is there', async () => /Nearest/.test(await page.getByTestId('region').innerText()))
    await page.route('**/v1/edge*', (route) => route.abort())
    await page.getByTestId('join').click()
    await page.getByText('The server cannot be reached').waitFor()
    await page.unroute('**/v1/edge*')
    await page.getByTestId('rejoin').click()
    await page.locator('[data-testid=call][data-phase=connected]').waitFor()
    await page.context().close()
  })

  scene('uses the next edge when the nearest does not answer', async ({ us, room, browser }) => {
    const page = await lobby(browser, us, `?room=${room}&name=Ada`)
    await until('the list is there', async () => /Nearest/.test(await page.getByTestId('region').innerText()))
    await page.route('**/v1/edge', async (route) => {
      const response = await route.fetch()
      // nothing listens on the discard port
      await route.fulfill({ response, json: { ...(await response.json()), server_url: 'ws://127.0.0.1:9' } })
    })
    await page.getByTestId('join').click()
    await page.locator('[data-testid=call][data-phase=connected]').waitFor()
    await page.context().close()
  })

  scene('explains a rejected access token', async ({ us, room, browser }) => {
    const page = await lobby(browser, us, `?room=${room}&name=Ada`)
    await page.route('**/v1/edge', async (route) => {
      const response = await route.fetch()
      const grant = await response.json()
      await route.fulfill({ response, json: { ...grant, participant_token: grant.participant_token.replace(/.{8}$/, 'AAAAAAAA') } })
    })
    await page.getByTestId('join').click()
    await page.getByText('Your pass was refused').waitFor()
    await page.context().close()
  })
})

async function lobby(browser, node, query, init) {
  const page = await openPage(browser.browser, { viewport: { width: 390, height: 844 }, before: init && [init] })
  await page.goto(`${node.http}/${query}`)
  return page
}
