// The screen of a room, with what a call adds: names, who still rings, and adding people.
import type { Call, CurrentCall } from '@meridian/client'
import { useEffect, useState } from 'react'
import CallView from '../call/Call'
import type { Session } from '../call/session'
import { marked } from '../call/speaker'
import { t } from '../i18n'
import { PhoneIcon } from '../ui/icons'
import { Sheet } from '../ui/Sheet'
import { clock, messageOf, names, othersOf, ringsOrIsIn, titleOf } from './describe'
import type { Phone, PhoneState } from './phone'
import { Picker } from './Picker'
import { tabStorage } from './tab'
import { useTone } from './tones'

interface Props {
  phone: Phone
  state: PhoneState
  current: CurrentCall
  call: Call
  session: Session
}

const timerKey = 'meridian.timer'

export default function InCall({ phone, state, current, call, session }: Props) {
  const { user } = phone.account
  const others = othersOf(call, user)
  const ringing = others.filter((i) => i.state === 'ringing')
  const present = others.filter(ringsOrIsIn)
  const named = present.length > 0 || call.link ? present : others
  const title = titleOf(call, named.map((i) => ({ ...i, name: i.name && marked({ ...i, name: i.name }) })))
  useTone(call.state === 'ringing' && call.from === user && ringing.length > 0 ? 'outgoing' : undefined)
  useEffect(() => {
    document.title = `${title} · Meridian`
  }, [title])
  return (
    <CallView
      session={session}
      meeting={{ client: phone.client, call: current }}
      phone={{
        title,
        waiting: ringing.length > 0 ? t('Ringing {names}…', { names: names(ringing) }) : undefined,
        timer: call.state === 'active' && <Timer id={call.id} />,
        onLeave: () => phone.hangUp(),
        invitePanel: (close) => <AddPeople phone={phone} state={state} except={present.map((i) => i.user)} onClose={close} />,
      }}
    />
  )
}

/** It counts from when this tab first showed it, which needs no clock that is right. */
function Timer({ id }: { id: string }) {
  const [seconds, setSeconds] = useState(0)
  useEffect(() => {
    const [keptId, keptAt] = (tabStorage.getItem(timerKey) ?? '').split(' ')
    const began = keptId === id ? Number(keptAt) : Date.now()
    tabStorage.setItem(timerKey, `${id} ${began}`)
    const origin = performance.now() - Math.max(0, Date.now() - began)
    const timer = setInterval(() => setSeconds(Math.floor((performance.now() - origin) / 1000)), 250)
    return () => clearInterval(timer)
  }, [id])
  return <span className="call-count" role="timer">{clock(seconds)}</span>
}

function AddPeople({ phone, state, except, onClose }: { phone: Phone; state: PhoneState; except: string[]; onClose(): void }) {
  const [problem, setProblem] = useState('')
  return (
    <Sheet title={t('Add people')} onClose={onClose} tall>
      {problem && <p className="problem" role="alert">{problem}</p>}
      <Picker phone={phone} state={state} except={except} onPick={(users) => void phone.client.invite(users).then(onClose, (err: unknown) => setProblem(messageOf(err)))}>
        {(disabled) => <button type="submit" className="button primary" disabled={disabled}><PhoneIcon size={19} />{t('Ring')}</button>}
      </Picker>
    </Sheet>
  )
}
