// Error messages for users. Each one explains what to do.
import { EdgeError, sentence } from './edges'
import type { Access } from './access'
import { t } from './i18n'

export interface Problem {
  title: string
  text: string
  /** The user had not joined yet, so the button says "Try again" instead of "Rejoin". */
  retry?: boolean
  /** The connection may be the cause, so the page checks it. */
  connection?: boolean
}

export type Device = 'camera' | 'microphone'

/** The message for an error of getUserMedia. Before a call, the user can also join without the device. */
export function deviceProblem(device: Device, err: unknown, inCall = false): Problem {
  const name = (err as { name?: string } | null)?.name ?? ''
  const camera = device === 'camera'
  switch (name) {
    case 'NotAllowedError':
    case 'PermissionDeniedError':
    case 'SecurityError':
      if (inCall) return { title: camera ? t('Camera is blocked') : t('Microphone is blocked'), text: t('Allow it in the site settings next to the address bar, then switch it on again.') }
      return camera
        ? { title: t('Camera is blocked'), text: t('Allow the camera in the site settings next to the address bar, then try again. You can also join without it.') }
        : { title: t('Microphone is blocked'), text: t('Allow the microphone in the site settings next to the address bar, then try again. You can also join without it.') }
    case 'NotFoundError':
    case 'DevicesNotFoundError':
    case 'OverconstrainedError':
      if (inCall) return { title: camera ? t('No camera found') : t('No microphone found'), text: t('Connect one, then switch it on again.') }
      return camera
        ? { title: t('No camera found'), text: t('Connect one and try again, or join without it: you will still see everybody.') }
        : { title: t('No microphone found'), text: t('Connect one and try again, or join without it: you will still hear everybody.') }
    case 'NotReadableError':
    case 'TrackStartError':
    case 'AbortError':
      return camera
        ? { title: t('Camera is in use'), text: t('Another app or tab holds the camera. Close it there, then try again.') }
        : { title: t('Microphone is in use'), text: t('Another app or tab holds the microphone. Close it there, then try again.') }
  }
  const reason = (err as Error | null)?.message || t('The browser gave no reason.')
  return camera
    ? { title: t('Camera does not start'), text: t('{reason} Choose another camera, or reload the page.', { reason }) }
    : { title: t('Microphone does not start'), text: t('{reason} Choose another microphone, or reload the page.', { reason }) }
}

/** Browsers have no getUserMedia on pages from an insecure origin. */
export const insecureProblem: Problem = {
  title: t('Camera and microphone need a secure page'),
  text: t('Open this page over https, or from localhost, and they will be offered.'),
}

/** This browser cannot join an encrypted call. */
export const encryptionProblem: Problem = {
  title: t('This call is encrypted end to end'),
  text: t('This browser cannot do that, or the page is not secure. Open it over https in a current browser.'),
  retry: true,
}

/** The link has no token, and the node gives none to guests. */
export const invitationProblem: Problem = {
  title: t('You need an invitation'),
  text: t('This server lets guests in only by a personal link. Ask the host for one, and open all of it.'),
}

/** The message for an access token that cannot be used to join a call; undefined if it can. Nodes check signature and expiry. */
export function accessProblem(access: Access | undefined): Problem | undefined {
  if (!access) return { title: t('Your link is damaged'), text: t('A part of it is missing. Ask whoever invited you for a new link, and open all of it.') }
  if (!access.mayJoin) return { title: t('Your link does not lead into a call'), text: t('It was made for something else. Ask whoever invited you for a new link, and open all of it.') }
  if (!access.room) return { title: t('Your link names no room'), text: t('Nobody can tell which call you mean. Ask whoever invited you for a new link, and open all of it.') }
  return undefined
}

/** A participant's media cannot be decrypted with this page's key, or the page has no key. */
export function keyProblem(name?: string): Problem {
  return name
    ? { title: t('{name} uses another key', { name }), text: t('You cannot see or hear each other. One of you has half a link: open the invite link again, all of it.') }
    : { title: t('This call is encrypted'), text: t('Your link came without its key. Ask for the invite link again, and open all of it.') }
}

// Values of livekit-client's ConnectionErrorReason. This file must not import the library, which the lobby loads later.
const notAllowed = 0
const cancelled = 3

/** Reports whether another edge may succeed after this error. */
export function worthAnotherEdge(err: unknown): boolean {
  const e = err as { name?: string; reason?: number; status?: number } | null
  if (e?.name !== 'ConnectionError') return true
  return e.reason !== notAllowed && e.reason !== cancelled && !(e.status !== undefined && e.status >= 400 && e.status < 500)
}

/** The message for an error while joining. */
export function joinProblem(err: unknown): Problem {
  return { ...joinText(err), retry: true }
}

/** Messages for rejections by a node, found by the text of its error. These texts are part of its API and do not change. */
const refusals: [RegExp, Problem][] = [
  [/has reached its limit/i, { title: t('This service has reached a limit'), text: t('Try again later, or ask its operator to raise the limit.') }],
  [/room is full/i, { title: t('The call is full'), text: t('Nobody else can join now. Try again when somebody has left, or ask the host to let more people in.') }],
  [/does not exist/i, { title: t('There is no such room'), text: t('Check the link, or ask the host to open the room.') }],
  [/draining|restart/i, { title: t('The server is about to restart'), text: t('It takes nobody in at the moment. Try again in a minute.') }],
  [/not valid yet/i, { title: t('Your link is not valid yet'), text: t('Try again later, or ask whoever invited you when it begins.') }],
  [/expired/i, { title: t('Your link has expired'), text: t('Ask whoever invited you for a new one.') }],
]

/** The message for a rejection; undefined if there is no special one. */
function knownRefusal(message: string): Problem | undefined {
  const known = refusals.find(([words]) => words.test(message))?.[1]
  if (!known) return undefined
  const clock = /clock says ([\d: -]+UTC)/.exec(message)?.[1] // the link may be valid and a clock wrong
  return clock ? { ...known, text: `${known.text} ${t("The server's clock says {clock}.", { clock })}` } : known
}

function joinText(err: unknown): Problem {
  if (err instanceof EdgeError) {
    if (err.kind === 'refused') {
      return knownRefusal(err.message) ?? { title: t('The server did not let you in'), text: t('{reason} If that does not help, ask whoever invited you for a new link.', { reason: sentence(err.message) }) }
    }
    if (err.kind === 'no-edge') {
      const pinned = /^The room is pinned.*?\./.exec(err.message)?.[0] // the hint after it is for operators
      return { title: t('No edge is free'), text: pinned ?? t('No node of the mesh takes calls at the moment. Try again in a minute.') }
    }
    return { title: t('The server cannot be reached'), text: t('Check your connection, then try again. No other edge answered either.'), connection: true }
  }
  const e = err as { name?: string; reason?: number; message?: string } | null
  if (e?.name === 'ConnectionError' && !worthAnotherEdge(err)) {
    return knownRefusal(e.message ?? '') ?? { title: t('Your pass was refused'), text: t('{reason} Go back to the lobby and join again to get a new one.', { reason: sentence(e.message ?? '') }) }
  }
  return { title: t('The call could not be set up'), text: t('The check below shows what is wrong.'), connection: true }
}

/** The message for the end of a call, by the name of livekit-client's DisconnectReason; undefined if the user left. */
export function endProblem(reason: string | undefined): Problem | undefined {
  switch (reason) {
    case 'CLIENT_INITIATED':
      return undefined
    case 'DUPLICATE_IDENTITY':
      return { title: t('You joined from somewhere else'), text: t('The call went on there. Rejoin to bring it back here.') }
    case 'PARTICIPANT_REMOVED':
      return { title: t('You were removed from the call'), text: t('Ask the host to let you in again.') }
    case 'ROOM_DELETED':
    case 'ROOM_CLOSED':
      return { title: t('The call was closed'), text: t('The host ended it for everybody. Rejoin to start it again.') }
    default:
      return { title: t('The connection was lost'), text: t('Check your connection and rejoin: the call may still be going on.'), connection: true }
  }
}
