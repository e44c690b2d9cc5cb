// Nodes, links and the places of clients on a world map. The tables contain the same information as text.
import { geoGraticule10, geoInterpolate, geoNaturalEarth1, geoPath, type GeoPath, type GeoProjection } from 'd3-geo'
import { useEffect, useMemo, useRef, useState } from 'react'
import { feature } from 'topojson-client'
import type { Topology } from 'topojson-specification'
import land110m from 'world-atlas/land-110m.json'
import { HealthShape } from './Badge'
import { count, healthLabel, km, ms } from './format'
import { linesOf, stationsOf, type Health, type Mesh, type Station } from './model'
import { speedLabel, speedOf, type ClientPlace, type Speed } from './origins'
import type { Path } from './paths'

const atlas = land110m as unknown as Topology
const land = feature(atlas, atlas.objects.land!)
const graticule = geoGraticule10()
// The world without Antarctica, so that the rest is larger.
const world = [[-168, 0], [179, 0], [0, 78], [0, -54]]

type Located = ClientPlace & { at: [number, number] }

/** The map draws the places with the most clients. */
const maxPlaces = 300
// In pixels.
const stationRadius = 12
const nameWidth = 74

/** The area that the map shows: the world, or on a phone the part with nodes and clients. */
function frameOf(stations: Station[], places: Located[], narrow: boolean) {
  const around = ({ longitude: x, latitude: y }: Station) => [[Math.max(-179, x - 30), Math.max(-54, y - 15)], [Math.min(179, x + 30), Math.min(78, y + 15)]]
  // A client takes a whole cell of 15 degrees, so that the map seldom moves when clients come and go.
  const cell = ({ at: [x, y] }: Located) => [(v: number) => Math.floor((v - 3) / 15), (v: number) => Math.ceil((v + 3) / 15)].map((to) => [Math.max(-179, Math.min(179, to(x) * 15)), to(y) * 15])
  const cells = [...new Set(places.flatMap(cell).map(String))].sort().map((corner) => corner.split(',').map(Number))
  return { type: 'MultiPoint' as const, coordinates: narrow && stations.length > 0 ? [...stations.flatMap(around), ...cells] : world }
}

const legend: Health[] = ['up', 'doubtful', 'down']
const speeds: Speed[] = ['fast', 'fair', 'slow', 'unmeasured']

export default function WorldMap({ mesh, places, paths }: { mesh: Mesh; places: ClientPlace[]; paths?: Path[] }) {
  const [box, width] = useWidth()
  const wide = width >= 560
  const height = Math.round(width * (wide ? 0.5 : 0.6))
  const stations = stationsOf(mesh.nodes)
  const located = places.filter((p): p is Located => p.at !== undefined).sort((x, y) => y.clients - x.clients).slice(0, maxPlaces)
  const frame = JSON.stringify(frameOf(stations, located, !wide)) // a string, so that useMemo only recomputes when the area changes
  const { project, path, ground } = useProjection(width, height, frame)

  const circles = circlesOf(located, stations, project, wide ? 22 : 13)
  const lines = linesOf(mesh, stations)
  const regionOf = new Map(mesh.nodes.map((n) => [n.id, n.region]))
  const carrying = new Set(paths?.flatMap((p) => p.hops.map((h) => `${regionOf.get(h.from)} ${regionOf.get(h.to)}`)))
  const words = `World map. ${stations.map((s) => `${s.region}: ${healthLabel[s.health]}`).join(', ')}. ${count(lines.length, 'link')} between regions. Clients in ${count(located.length, 'location')}.`
  return (
    <div className="map-frame" ref={box}>
      {width > 0 && (
        <svg width={width} height={height} viewBox={`0 0 ${width} ${height}`} role="img" aria-label={words} data-testid="map">
          <path d={ground.graticule} className="map-grid" />
          <path d={ground.land} className="map-land" />
          <Places circles={circles} stations={stations} path={path} />
          {lines.map((l) => {
            const ends = [[l.from.longitude, l.from.latitude], [l.to.longitude, l.to.latitude]] as [[number, number], [number, number]]
            const forth = carrying.has(`${l.from.region} ${l.to.region}`)
            const back = carrying.has(`${l.to.region} ${l.from.region}`)
            const [x, y] = project(geoInterpolate(...ends)(0.5)) ?? [0, 0]
            return (
              <g key={l.id} data-health={l.health} className="map-line" data-idle={paths !== undefined && !forth && !back}>
                <title>{`${l.from.region} – ${l.to.region}: ${healthLabel[l.health]}, ${ms(l.rttMs)}`}</title>
                <path d={path({ type: 'LineString', coordinates: ends }) ?? ''} className="map-link" />
                {forth && <path d={path({ type: 'LineString', coordinates: ends }) ?? ''} className="map-flow" />}
                {back && <path d={path({ type: 'LineString', coordinates: [ends[1], ends[0]] }) ?? ''} className="map-flow" />}
                {l.health === 'down' && <g transform={`translate(${x} ${y})`}><HealthShape health="down" /></g>}
                {wide && l.health !== 'down' && l.rttMs > 0 && <text x={x} y={y - 7} className="map-rtt">{ms(l.rttMs)}</text>}
              </g>
            )
          })}
          {stations.map((s) => {
            const [x, y] = project([s.longitude, s.latitude]) ?? [0, 0]
            return (
              <g key={s.region} transform={`translate(${x} ${y})`} className="map-station">
                <title>{s.nodes.map((n) => `${n.id}: ${healthLabel[n.health]}${n.draining ? ', draining' : ''}, load ${Math.round(n.load * 100)} %`).join('\n')}</title>
                <circle r="11" className="map-halo" data-draining={s.draining} />
                <circle r="11" className="map-load" pathLength="100" strokeDasharray={`${Math.round(s.load * 100)} 100`} transform="rotate(-90)" />
                <HealthShape health={s.health} />
                <text {...nameSide(x, y, width, circles)} className="map-name">
                  {s.region}{s.nodes.length > 1 && ` × ${s.nodes.length}`}{s.draining && ' (draining)'}
                </text>
              </g>
            )
          })}
        </svg>
      )}
      <ul className="map-legend" aria-hidden="true">
        {legend.map((h) => (
          <li key={h} data-health={h}>
            <svg width="40" height="14" viewBox="-20 -7 40 14"><path d="M-20 0H20" className="map-link" /><HealthShape health={h} /></svg>
            {healthLabel[h]}
          </li>
        ))}
        <li><svg width="24" height="24" viewBox="-12 -12 24 24"><circle r="10" className="map-halo" /><circle r="10" className="map-load" pathLength="100" strokeDasharray="35 100" transform="rotate(-90)" /></svg>Load</li>
      </ul>
      {located.length > 0 && (
        <ul className="map-legend" aria-hidden="true">
          <li>Clients by RTT:</li>
          {speeds.map((s) => (
            <li key={s} data-speed={s}><svg width="16" height="16" viewBox="-8 -8 16 16"><circle r="6" className="map-place" /></svg>{speedLabel[s]}</li>
          ))}
          <li><svg width="30" height="20" viewBox="0 -10 30 20"><circle cx="4" r="3" className="map-place" /><circle cx="20" r="8" className="map-place" /></svg>More clients</li>
        </ul>
      )}
    </div>
  )
}

/** The clients of a place, in pixels. */
interface Circle extends Located {
  x: number
  y: number
  r: number
}

/** The area of a circle grows with its clients, up to the radius largest. A circle that a station would cover is drawn around it. */
function circlesOf(places: Located[], stations: Station[], project: GeoProjection, largest: number): Circle[] {
  const most = Math.max(16, ...places.map((p) => p.clients))
  const covered = stations.map((s) => project([s.longitude, s.latitude]) ?? [0, 0])
  return places.map((p) => {
    const [x, y] = project(p.at) ?? [0, 0]
    const r = Math.max(3.5, largest * Math.sqrt(p.clients / most))
    const hidden = covered.some(([sx, sy]) => Math.hypot(x - sx!, y - sy!) + r < stationRadius + 4)
    return { ...p, x, y, r: hidden ? Math.hypot(stationRadius + 2, r) : r }
  })
}

/** Puts the name of a station on the side where it covers the fewest circles and stays on the map. */
function nameSide(x: number, y: number, width: number, circles: Circle[]) {
  const sides = [{ x: 16, y: 4.5, textAnchor: 'start', left: 16 }, { x: -16, y: 4.5, textAnchor: 'end', left: -16 - nameWidth }, { x: 0, y: 28, textAnchor: 'middle', left: -nameWidth / 2 }] as const
  const cost = (side: (typeof sides)[number]) => {
    const [left, right] = [x + side.left, x + side.left + nameWidth]
    return left < 0 || right > width ? Infinity : circles.filter((c) => c.x + c.r > left && c.x - c.r < right && Math.abs(c.y - (y + side.y - 4)) < c.r + 6).length
  }
  const best = sides.reduce((a, b) => (cost(b) < cost(a) ? b : a))
  return { x: best.x, y: best.y, textAnchor: best.textAnchor }
}

/** A circle for each place, and a line to its edge. The largest circles come first, so that they cover no others. */
function Places({ circles, stations, path }: { circles: Circle[]; stations: Station[]; path: GeoPath }) {
  const edges = new Map(stations.map((s) => [s.region, s]))
  return (
    <>
      {circles.map((c) => {
        const { longitude, latitude } = edges.get(c.region)!
        return <path key={c.id} d={path({ type: 'LineString', coordinates: [c.at, [longitude, latitude]] }) ?? ''} className="map-access" data-speed={speedOf(c.rttMs)} />
      })}
      {circles.map((c) => (
        <circle key={c.id} cx={c.x} cy={c.y} r={c.r} className="map-place" data-speed={speedOf(c.rttMs)}>
          <title>{`${c.name}: ${count(c.clients, 'client')} at ${c.region}, ${ms(c.rttMs)}, ${km(c.km)}`}</title>
        </circle>
      ))}
    </>
  )
}

/** frame is the area to show, as JSON. */
function useProjection(width: number, height: number, frame: string) {
  return useMemo(() => {
    const project = geoNaturalEarth1().fitExtent([[8, 8], [width - 8, height - 8]], JSON.parse(frame) as ReturnType<typeof frameOf>)
    const path = geoPath(project)
    return { project, path, ground: { land: path(land) ?? '', graticule: path(graticule) ?? '' } }
  }, [width, height, frame])
}

function useWidth() {
  const box = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry!.contentRect.width)))
    observer.observe(box.current!)
    return () => observer.disconnect()
  }, [])
  return [box, width] as const
}
