// meet.mjs SPKI LINK…: opens each link in a browser. For each line of its input, it waits until all see and hear each other, and prints
// the URLs of their nodes. SPKI is the hash of a certificate authority's key that the browser trusts.
import { createInterface } from 'node:readline'
import { allMeet, openBrowser, openPage, Person } from './people.mjs'

const [spki, ...links] = process.argv.slice(2)
const { browser } = await openBrowser([`--ignore-certificate-errors-spki-list=${spki}`])
try {
  const people = []
  for (const link of links) {
    const { sub } = JSON.parse(Buffer.from(new URL(link).hash.split('.')[1], 'base64url'))
    const person = new Person(await openPage(browser, { viewport: { width: 640, height: 480 } }), sub)
    await person.page.goto(link)
    await person.page.locator('button[type=submit]').click()
    await person.connected()
    people.push(person)
  }
  for await (const line of createInterface(process.stdin)) {
    await allMeet(people)
    console.log(line, ...await Promise.all(people.map(async (person) => (await person.stats()).url)))
  }
} finally {
  await browser.close()
}
