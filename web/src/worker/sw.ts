// The service worker: it rings while the app is closed. It is one script without imports. The page shares the cache 'meridian' with it (phone/push.ts).
export type {}
declare const self: ServiceWorkerGlobalScope

/** A push message (docs/apps/push.md), or the same from a page that is hidden. */
interface Message {
  type: 'ring' | 'answered' | 'ended' | 'missed'
  call_id: string
  /** The same in a ring and its end. A page sends none. */
  ring_id?: string
  user: string
  caller_name: string
  video: boolean
  expires_at: string
}

/** The worker serves the project in its URL, or else the default one. */
const project = new URLSearchParams(self.location.search).get('project')
const appURL = (user: string) => `./?${new URLSearchParams({ ...(project && { project }), app: user })}`

const shared = () => caches.open(project ? `${encodeURIComponent(project)}/meridian` : 'meridian')

/** The translations that the page has left for its language. */
let catalog: Partial<Record<string, string>> = {}
const t = (message: string) => catalog[message] ?? message

async function loadCatalog(): Promise<void> {
  catalog = await shared().then(async (cache) => (await cache.match('catalog'))!.json()).catch(() => ({}))
}

/** A note says silently that a ring is over. */
const isNote = (m: Message | undefined) => m?.type === 'answered' || m?.type === 'ended'

/** The latest message that ended a ring, by the ID of that ring. Push services do not keep the order of messages. */
const ends = new Map<string, Message>()
const maxEnds = 100

/** Returns what is true of a message's ring by now. */
function latest(m: Message): Message {
  if (m.type === 'ring') return ends.get(m.ring_id ?? '') ?? m
  if (m.ring_id && ends.set(m.ring_id, m).size > maxEnds) ends.delete(ends.keys().next().value!)
  return m
}

function looksOf(m: Message): NotificationOptions {
  if (m.type === 'missed') return { body: t('Missed call') }
  if (m.type !== 'ring') return { body: m.type === 'answered' ? t('Answered on another device') : t('Call ended'), silent: true }
  const ring = {
    body: m.video ? t('Incoming video call') : t('Incoming call'), requireInteraction: true, vibrate: [600, 400, 600, 400, 600],
    actions: [{ action: 'answer', title: t('Answer') }, { action: 'decline', title: t('Decline') }],
  }
  return ring
}

/**
 * Every push leaves a notification: Safari ends a subscription whose pushes show none, and Chrome shows one of its own if none is left when the
 * event ends. So only the page can withdraw a ring without a note. A note stays until the next notification.
 */
async function show(message: Message, pushed: boolean): Promise<void> {
  await loadCatalog()
  const m = latest(message)
  const leaves = pushed || !isNote(m)
  if (leaves) await self.registration.showNotification(m.caller_name, { ...looksOf(m), tag: m.call_id, data: m, icon: 'icon-192.png' })
  for (const n of await self.registration.getNotifications()) {
    const old = n.data as Message | undefined
    if (n.tag === m.call_id ? !leaves || old?.type !== m.type : isNote(old)) n.close() // not every browser replaces a notification by its tag
  }
}

async function ask(m: Message, verb: '' | '/decline', init: RequestInit): Promise<Response> {
  const token = await (await (await shared()).match(`token/${encodeURIComponent(m.user)}`))?.text()
  return fetch(`v1/calls/${encodeURIComponent(m.call_id)}${verb}`, { ...init, headers: { Authorization: `Bearer ${token}` } })
}

const checkWithinMs = 3000

/** Asks the mesh whether a ring is over, since a push may be late. If the token has expired, the date of the refusal tells. Never rejects. */
async function endOf(m: Message): Promise<Message | undefined> {
  try {
    const res = await ask(m, '', { signal: AbortSignal.timeout(checkWithinMs) })
    if (!res.ok) return Date.parse(res.headers.get('Date') ?? '') >= Date.parse(m.expires_at) ? { ...m, type: 'missed' } : undefined
    const { invitations } = (await res.json()) as { invitations: { user: string; state: string }[] }
    const state = invitations.find((i) => i.user === m.user)?.state
    return state === 'ringing' ? undefined : { ...m, type: state === 'accepted' ? 'answered' : state === 'declined' ? 'ended' : 'missed' }
  } catch {
    return undefined // A ring too many is better than one that is lost.
  }
}

/** This device's clock may be wrong, so it only decides whether the ring is shown before the mesh has answered. */
async function showRing(m: Message): Promise<void> {
  const early = Date.parse(m.expires_at) > Date.now()
  const asked = endOf(m)
  if (early) await show(m, true)
  const end = await asked
  if (end || !early) await show(end ?? m, true)
}

async function showPush(data: PushMessageData | null): Promise<void> {
  try {
    const m = data?.json() as Message
    if (m.call_id) return inTurn(m, true)
  } catch {
    // not a message of the mesh
  }
  await loadCatalog()
  return self.registration.showNotification('Meridian', { body: t('Open the app to see your calls'), tag: 'unknown', icon: 'icon-192.png', silent: true })
}

async function decline(m: Message): Promise<void> {
  const res = await ask(m, '/decline', { method: 'POST' })
  if (res.status === 401) await open(m, 'decline') // The app can renew the token.
}

/** The user's choice goes through the cache and not the URL, because no link may answer a call. */
async function open(m: Message, choice?: 'answer' | 'decline'): Promise<void> {
  if (choice) await (await shared()).put(`${choice}/${m.call_id}`, new Response(''))
  const windows = await self.clients.matchAll({ type: 'window', includeUncontrolled: true })
  const app = windows.find((w) => {
    const params = new URL(w.url).searchParams
    return params.get('app') === m.user && params.get('project') === project
  })
  if (!app) return void (await self.clients.openWindow(appURL(m.user)))
  app.postMessage('opened')
  await app.focus()
}

// The end of a ring must not overtake it.
let shown = Promise.resolve()
const inTurn = (m: Message, pushed: boolean) => (shown = shown.catch(() => undefined).then(() => (pushed && m.type === 'ring' ? showRing(m) : show(m, pushed))))

self.addEventListener('install', () => void self.skipWaiting())
self.addEventListener('push', (e) => e.waitUntil(showPush(e.data)))
self.addEventListener('message', (e) => e.waitUntil(inTurn(e.data as Message, false)))
self.addEventListener('notificationclick', (e) => {
  const m = e.notification.data as Message | null
  e.notification.close()
  if (!m) return e.waitUntil(self.clients.openWindow(appURL('')))
  e.waitUntil(e.action === 'decline' ? decline(m) : open(m, e.action === 'answer' ? 'answer' : undefined))
})
