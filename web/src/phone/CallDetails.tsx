// One of the recent calls: who, when, how long, how good, and its recordings.
import { type Call, type Invitation, invitationOf } from '@meridian/client'
import { useEffect, useState, useSyncExternalStore } from 'react'
import { dataText } from '../call/datameter'
import { t } from '../i18n'
import { RecordingApi } from '../recording/api'
import { RecordingList, RecordingProblem } from '../recording/RecordingList'
import { Recordings } from '../recording/recordings'
import { Avatar } from '../ui/Avatar'
import { CameraIcon, PhoneIcon } from '../ui/icons'
import { Sheet } from '../ui/Sheet'
import { dataOf } from './dataused'
import { clock, dateAndTime, messageOf, nameOf, othersOf, outcomeOf, secondsIn, titleOf, toCallBack } from './describe'
import { home } from './line'
import type { Phone } from './phone'

/** By the mean opinion score. The limits are those of ITU-T G.109 for "satisfied" and "many users dissatisfied". */
const qualityText = (mos: number) => (mos >= 4.03 ? t('Good') : mos >= 3.1 ? t('Fair') : t('Poor'))

function partText(call: Call, i: Invitation): string {
  const seconds = secondsIn(call, i)
  if (seconds !== undefined) return t('In the call for {time}', { time: clock(seconds) })
  if (i.state === 'accepted') return i.left_at ? t('Has hung up') : t('In the call')
  return { ringing: t('Ringing'), waiting: t('Waiting'), declined: t('Declined'), busy: t('Busy'), missed: t('No answer'), cancelled: t('No answer') }[i.state]
}

export function CallDetails({ phone, call, onClose }: { phone: Phone; call: Call; onClose(): void }) {
  const { user } = phone.account
  const [more, setMore] = useState<{ quality?: { mos: number; outage_ms?: number }; recordings?: Recordings; problem?: string }>({})
  useEffect(() => {
    phone.client.api.call(call.id).then(({ quality, recordings_token: token }) => setMore({
      quality: quality?.find((q) => q.user === user), recordings: token ? new Recordings(new RecordingApi(() => ({ url: home(), token }))) : undefined,
    }), (err: unknown) => setMore({ problem: messageOf(err) }))
  }, [phone, user, call.id])
  const others = othersOf(call, user)
  const seconds = secondsIn(call, invitationOf(call, user))
  const outageSeconds = Math.round((more.quality?.outage_ms ?? 0) / 1000)
  const bytes = dataOf(user, call.id)
  const back = toCallBack(call, user)
  const footer = back[0] && (
    <div className="picker-actions">
      <button type="button" className="button" onClick={() => void phone.call(back, false)}><PhoneIcon size={19} />{t('Call')}</button>
      <button type="button" className="button primary" onClick={() => void phone.call(back, true)}><CameraIcon size={20} />{t('Video call')}</button>
    </div>
  )
  return (
    <Sheet title={<bdi>{titleOf(call, others)}</bdi>} onClose={onClose} footer={footer} testid="call-details">
      <div className="sheet-stack">
        <dl className="facts">
          <div><dt>{call.video ? t('Video call') : t('Voice call')}</dt><dd>{outcomeOf(call, user)}</dd></div>
          <div><dt>{t('When')}</dt><dd>{dateAndTime(call.started_at)}</dd></div>
          {seconds !== undefined && <div><dt>{t('Length')}</dt><dd>{clock(seconds)}</dd></div>}
          {bytes !== undefined && <div><dt>{t('Data used on this device')}</dt><dd>{dataText(bytes)}</dd></div>}
          {more.quality && call.outcome !== 'failed' && <div><dt>{t('Quality')}</dt><dd>{qualityText(more.quality.mos)}</dd></div>}
          {outageSeconds > 0 && <div><dt>{t('Time without connection')}</dt><dd>{clock(outageSeconds)}</dd></div>}
        </dl>
        {more.problem && <p className="problem" role="alert">{more.problem}</p>}
        {more.recordings && <CallRecordings recordings={more.recordings} ended={call.state === 'ended'} />}
        <ul className="rows" aria-label={t('People')}>
          {others.map((i, n) => (
            <li key={n} className="row">
              <Avatar id={i.user} name={nameOf(i)} />
              <span className="row-text"><strong><bdi>{nameOf(i)}</bdi></strong><small>{partText(call, i)}</small></span>
              {i.guest && <span className="row-tag">{t('Guest')}</span>}
            </li>
          ))}
        </ul>
      </div>
    </Sheet>
  )
}

/** Somebody who has left may delete none while the others go on. */
function CallRecordings({ recordings, ended }: { recordings: Recordings; ended: boolean }) {
  const state = useSyncExternalStore(recordings.subscribe, recordings.getSnapshot)
  const list = state.listing?.recordings ?? []
  if (list.length === 0) return <RecordingProblem recordings={recordings} state={state} />
  return (
    <section>
      <h3>{t('Recordings')}</h3>
      <RecordingProblem recordings={recordings} state={state} />
      <RecordingList recordings={recordings} list={list} readOnly={!ended} />
    </section>
  )
}
