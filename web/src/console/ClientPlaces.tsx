// The table of the places that clients come from. It says the same as the circles of the map.
import { useState } from 'react'
import { count, km, ms } from './format'
import { speedOf, type ClientPicture } from './origins'
import { Table } from './tables'

const firstRows = 8

export function ClientPlaces({ picture: { places, leftOut } }: { picture: ClientPicture }) {
  const [all, setAll] = useState(false)
  return (
    <section className="console-card console-places" aria-labelledby="places-title">
      <h2 id="places-title">Client locations</h2>
      <Table
        label="Client locations" empty="No node reports a client." head={['Location', 'Edge', 'Clients', 'RTT', 'Distance']}
        rows={places.slice(0, all ? undefined : firstRows).map((p) => ({
          key: p.id,
          cells: [p.name, p.region, p.clients, <span key="r" className="speed" data-speed={speedOf(p.rttMs)}>{ms(p.rttMs)}</span>, km(p.km)],
        }))}
      />
      {places.length > firstRows && (
        <button type="button" className="button small" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show the slowest only' : `Show all ${places.length}`}</button>
      )}
      <p className="console-hint">
        {places.length > 0 && 'The slowest come first. RTTs and distances are medians. '}
        {places.some((p) => !p.at) && 'Clients with an unknown location are not on the map: set it in geo.networks. '}
        {leftOut > 0 && `Smaller locations with ${count(leftOut, 'client')} are left out.`}
      </p>
    </section>
  )
}

/** The credit that a database's licence asks for, with its address as a link. */
export function Attribution({ text }: { text: string }) {
  const [before, url, after] = /^(.*?)(https:\/\/[\w./-]+)(.*)$/.exec(text)?.slice(1) ?? [text]
  return <p className="console-hint">{before}{url && <a href={url} target="_blank" rel="noreferrer">{url}</a>}{after}</p>
}
