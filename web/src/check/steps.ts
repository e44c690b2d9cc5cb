// A check of everything that a call needs. Each step has a finding and, if it failed, advice.
import { ownUrl, roundTrip } from '@meridian/client'
import { candidates, type Edge, EdgeError, fastest, listEdges, regionLabel, regions, requestGrant, fetchRefusal } from '../edges'
import { language, t } from '../i18n'
import { type Device, deviceProblem, insecureProblem, joinProblem } from '../problems'
import { type PathResult, tryPath } from './path'

export type State = 'waiting' | 'good' | 'note' | 'bad'

export interface Finding {
  state: State
  /** Short description of the finding. */
  text: string
  /** What to do about it. */
  advice?: string
}

export const steps = {
  page: t('Secure page'),
  microphone: t('Microphone'),
  camera: t('Camera'),
  servers: t('Servers'),
  signal: t('Connection'),
  udp: t('Audio and video over UDP'),
  tcp: t('Audio and video over TCP'),
  codecs: t('Video formats'),
} as const

export type Step = keyof typeof steps

export interface Subject {
  room: string
  name?: string
  identity: string
  region?: string
  clientIp?: string
  /** The access token from the link. */
  token?: string
  microphone: boolean
  camera: boolean
}

type Report = (step: Step, finding: Finding) => void

const all = new Intl.ListFormat(language)
const any = new Intl.ListFormat(language, { type: 'disjunction' })

const good = (text: string): Finding => ({ state: 'good', text })
const note = (text: string, advice?: string): Finding => ({ state: 'note', text, advice })
const bad = (text: string, advice: string): Finding => ({ state: 'bad', text, advice })

/** Runs all steps and reports each finding as soon as it is known. Never rejects. */
export async function check(subject: Subject, report: Report): Promise<void> {
  const secure = globalThis.isSecureContext
  report('page', secure ? good(t('The page is secure')) : bad(t('The page is not secure'), insecureProblem.text))
  report('codecs', codecs(RTCRtpSender.getCapabilities('video')?.codecs, RTCRtpReceiver.getCapabilities('video')?.codecs))
  await Promise.all([devices(subject, report), network(subject, report)])
}

async function devices(subject: Subject, report: Report): Promise<void> {
  for (const device of ['microphone', 'camera'] as const) { // the browser asks for one permission at a time
    report(device, subject[device] ? await open(device) : note(t('Not needed: you watch and listen in this call')))
  }
}

async function open(device: Device): Promise<Finding> {
  if (!navigator.mediaDevices?.getUserMedia) return bad(insecureProblem.title, insecureProblem.text)
  try {
    const stream = await navigator.mediaDevices.getUserMedia(device === 'camera' ? { video: true } : { audio: true })
    const name = stream.getTracks()[0]?.label
    for (const track of stream.getTracks()) track.stop()
    return good(name || t('It works'))
  } catch (err) {
    const { title, text } = deviceProblem(device, err)
    return bad(title, text)
  }
}

async function network(subject: Subject, report: Report): Promise<void> {
  const rest = (steps: Step[], why: string) => steps.forEach((s) => report(s, note(why)))
  let edges: Edge[]
  try {
    edges = (await listEdges(subject)).edges
  } catch (err) {
    if (err instanceof EdgeError && err.kind !== 'unreachable') {
      const { title, text } = joinProblem(err)
      report('servers', bad(title, text))
      return rest(['signal', 'udp', 'tcp'], t('Not tried: the server does not let you in'))
    }
    report('servers', bad(t('None answers'), t('Check that you are online, switch a VPN off, or try another network. If other pages open, the servers may be down: try again in a minute.')))
    return rest(['signal', 'udp', 'tcp'], t('Not tried: no server answers'))
  }
  report('servers', await servers(edges))

  let url: string
  let token: string
  try {
    const { room, name, identity, region, clientIp } = subject
    const grant = await fastest(await requestGrant({ room, name, identity, region, clientIp, token: subject.token }, edges))
    url = ownUrl(candidates(grant, region)[0]!)
    token = grant.participant_token
  } catch (err) {
    const { title, text } = joinProblem(err)
    report('signal', bad(title, text))
    return rest(['udp', 'tcp'], t('Not tried: the server does not let you in'))
  }
  const [udp, tcp] = await Promise.all([tryPath(url, token, 'udp'), tryPath(url, token, 'tcp')])
  if (!udp.socket && !tcp.socket) {
    const refusal = await fetchRefusal([url], token)
    const { title, text } = refusal ? joinProblem(refusal) : { title: t('The browser cannot stay connected to the server'), text: t('Something between you and {host} blocks WebSocket connections, as some company networks and virus scanners do. Try another network, or ask for it to be allowed.', { host: host(url) }) }
    report('signal', bad(title, text))
    return rest(['udp', 'tcp'], t('Not tried: there is no connection'))
  }
  report('signal', good(t('{host} answers', { host: host(url) })))
  const [byUDP, byTCP] = paths(udp, tcp)
  report('udp', byUDP)
  report('tcp', byTCP)
}

/** Measures the round trip to the nearest server of each region. */
async function servers(edges: Edge[]): Promise<Finding> {
  const near = regions(edges).slice(0, 6)
  if (near.length === 0) return bad(t('No server takes calls at the moment'), t('Try again in a minute.'))
  const trips = await Promise.all(near.map(async (e) => ({
    region: regionLabel(e.region), ms: await roundTrip(ownUrl(e)),
  })))
  const answered = trips.filter((trip) => trip.ms !== undefined).sort((a, b) => a.ms! - b.ms!)
  const silent = trips.filter((trip) => trip.ms === undefined).map((trip) => trip.region)
  if (answered.length === 0) return bad(t('No answer from {regions}', { regions: all.format(silent) }), t('Check your connection, or try another network.'))
  const text = answered.map((trip) => `${trip.region} ${t('{ms} ms', { ms: Math.max(1, Math.round(trip.ms!)) })}`).join(' · ')
  if (answered[0]!.ms! > 300) return note(text, t('Every answer takes long: people will notice a delay. Move closer to your router, or switch a VPN off.'))
  return silent.length > 0 ? note(text, t('No answer from {regions}. Calls go through the others.', { regions: all.format(silent) })) : good(text)
}

/** Findings for media over UDP and over TCP. A call needs only one of them. */
export function paths(udp: PathResult, tcp: PathResult): [Finding, Finding] {
  const allow = (by: string, r: PathResult) => (r.addresses.length > 0 ? t('{transport} to {addresses}', { transport: by, addresses: any.format(r.addresses.slice(0, 3)) }) : '')
  const ms = (r: PathResult) => (r.rtt === undefined ? t('It works') : t('It works, {ms} ms there and back', { ms: Math.max(1, Math.round(r.rtt)) }))
  const [first, second] = [allow('UDP', udp), allow('TCP', tcp)]
  const addresses = first && second ? t('{first}, or {second}', { first, second }) : first || second
  if (!udp.media && !tcp.media) {
    const advice = t('Nobody would hear or see you. Switch a VPN off, or try another network, such as your phone’s.')
    return [bad(t('It does not get through'), addresses ? `${advice} ${t('In a company, ask for {traffic} to be allowed.', { traffic: addresses })}` : advice), note(t('It does not get through either'))]
  }
  return [
    udp.media ? good(ms(udp)) : note(t('It is blocked'), addresses
      ? t('Calls work over TCP, but may stutter. Ask for {traffic} to be allowed.', { traffic: allow('UDP', udp) || 'UDP' })
      : t('Calls work over TCP, but may stutter. Try another network.')),
    tcp.media ? good(ms(tcp)) : note(tcp.addresses.length > 0 ? t('It is blocked') : t('This server has none'), t('Not needed while UDP works.')),
  ]
}

/** Finding for the video formats that the browser can send and show. All participants can be sent VP8 or H.264. */
export function codecs(sent: readonly { mimeType: string }[] = [], shown: readonly { mimeType: string }[] = []): Finding {
  const names = (list: readonly { mimeType: string }[]) => ['VP8', 'H264', 'VP9', 'AV1'].filter((n) => list.some((c) => c.mimeType.toLowerCase() === `video/${n.toLowerCase()}`))
  const label = (list: string[]) => list.join(', ').replace('H264', 'H.264')
  const [send, show] = [names(sent), names(shown)]
  if (!show.includes('VP8')) return bad(show.length > 0 ? t('Only {formats}', { formats: label(show) }) : t('None'), t('You might not see others. Update your browser, or use Chrome, Edge, Firefox or Safari.'))
  if (send.length === 0) return bad(t('Shows {formats}, but sends none', { formats: label(show) }), t('Others would not see you. Update your browser, or use another one.'))
  return good(label(show))
}

const host = (url: string) => url.replace(/^\w+:\/\//, '').replace(/\/.*$/, '')

