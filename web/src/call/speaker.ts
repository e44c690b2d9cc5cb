// The names under which others speak and write. A guest chooses any name, also that of the host, and so is marked.
import type { Participant, Room } from 'livekit-client'
import { t } from '../i18n'

/** The identity of a guest of a meeting. It is in the token, and no user can have it. */
const ofMeeting = /^guest_[0-9a-f]{32}(#|$)/

/** The room is that of a call between users. In a plain room, everybody may have chosen their name. */
export const isCall = (room?: Room) => Boolean(room?.localParticipant.attributes['meridian.user'])

export const isGuest = (p: Participant, inCall: boolean) =>
  ofMeeting.test(p.identity) || (inCall && Boolean(p.attributes['meridian.guest']))

/** The mark comes first, where no long name can push it out of sight. */
export const marked = ({ name, guest }: { name: string; guest?: boolean }) =>
  guest ? t('Guest: {name}', { name }) : name

export const speakerName = (p: Participant, room?: Room) =>
  marked({ name: p.name || p.identity, guest: isGuest(p, isCall(room)) })
