// Plays the scenarios of data/ with each library, those that are marked also with all libraries in one call, and random sequences.
import { readdirSync, readFileSync } from 'node:fs'
import { after, describe, it } from 'node:test'
import { Driver, fakeTime, libraries } from './driver.mjs'
import { meshes } from './meshes.mjs'
import { Model } from './model.mjs'
import { Run } from './run.mjs'

const data = new URL('data/', import.meta.url)
const only = new RegExp(process.env.MERIDIAN_ONLY ?? '')
const scenarios = readdirSync(data)
  .flatMap((file) => JSON.parse(readFileSync(new URL(file, data), 'utf8')).map((s) => ({ ...s, name: `${file.replace('.json', '')}: ${s.name}` })))
  .flatMap((s) => s.services?.map((service) => ({ ...s, service, name: `${s.name} (${service})` })) ?? s)
  .filter((s) => only.test(s.name))

/** The drivers and meshes that runs share. Each starts when the first run needs it. */
const shared = new Map()
const once = (name, start) => shared.get(name) ?? shared.set(name, start()).get(name)

process.setMaxListeners(30) // Each driver and each mesh ends with this process.

const driverOf = (cast) => (n, clock) => once(`${cast[n % cast.length].name} ${clock}`, () => new Driver(cast[n % cast.length], clock))

after(() => Promise.allSettled([...shared.values()].map(async (started) => (await started).stop())))

describe('the scenarios', { concurrency: 12 }, () => {
  for (const scenario of scenarios) {
    const mixed = scenario.across && libraries[1] ? libraries.map((_, n) => [...libraries.slice(n), ...libraries.slice(0, n)]) : []
    const skip = !fakeTime && Object.values(scenario.phones).some((p) => p.clock) && 'it needs libfaketime: scripts/need faketime'
    for (const cast of [...libraries.map((library) => [library]), ...mixed]) {
      const names = cast.map((library) => library.name).join('+')
      it(`${names}: ${scenario.name}`, { skip }, async (t) => {
        const { mesh: kind = 'shared' } = scenario
        const mesh = await (kind === 'own' ? meshes.own(names) : once(kind, meshes[kind]))
        if (kind === 'own') t.after(() => mesh.stop())
        await new Run(scenario, mesh, driverOf(cast)).play()
      })
    }
  }
})

describe('random sequences', { concurrency: 6 }, () => {
  const [first, count] = [Number(process.env.MERIDIAN_SEED ?? 1), only.test('model') ? Number(process.env.MERIDIAN_SEEDS ?? 12) : 0]
  for (const library of libraries) {
    for (let seed = first; seed < first + count; seed++) {
      it(`${library.name}: model, seed ${seed}`, async () => new Model(seed, await once('shared', meshes.shared), driverOf([library])).play())
    }
  }
})
