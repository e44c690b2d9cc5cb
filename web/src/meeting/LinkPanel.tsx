import type { Link, Phone } from '@meridian/client'
import { useEffect, useState } from 'react'
import { t } from '../i18n'
import type { Problem } from '../problems'
import { LinkIcon } from '../ui/icons'
import { ProblemNote } from '../ui/ProblemNote'
import { shareLink } from '../ui/share'
import { Sheet } from '../ui/Sheet'
import type { Meeting } from './hosting'
import { meetingLink } from './link'
import { sharedPage } from '../share'
import { refusalOf } from './words'

/** Returns the user's link that leads into the call already, or else a new one. */
async function linkInto({ api }: Phone, call: string, startedBy: string | undefined): Promise<Link> {
  return (await api.links()).find((l) => l.call === call || l.id === startedBy) ?? api.createLink({ call })
}

/** A host's link into the running call. */
export function LinkPanel({ meeting: { client, record, act }, say, onClose }: { meeting: Meeting; say(text: string): void; onClose(): void }) {
  const [{ link, problem }, setFound] = useState<{ link?: Link; problem?: Problem }>({})
  useEffect(() => {
    linkInto(client, record.id, record.link).then((link) => setFound({ link }), (err: unknown) => setFound({ problem: refusalOf(err) }))
  }, [client, record.id, record.link])

  const url = link && meetingLink(sharedPage(), link.code)
  const withdraw = (id: string) => act(async ({ api }) => {
    await api.withdrawLink(id)
    say(t('The link no longer works'))
    onClose()
  })
  return (
    <Sheet title={t('Invite by link')} onClose={onClose} testid="link-panel">
      <div className="stack">
        <p className="panel-hint">{record.locked ? t('The call is locked. Unlock it under People, or nobody can join.') : t('Anybody with the link can ask to join, also without an account. A host decides who comes in.')}</p>
        {problem ? <ProblemNote problem={problem} /> : !url ? <i className="spinner" /> : (
          <>
            <input className="link-field" dir="ltr" readOnly value={url} aria-label={t('Link')} onFocus={(e) => e.target.select()} data-testid="meeting-link" />
            <button type="button" className="button primary" onClick={() => void shareLink(url).then((copied) => copied && say(t('Invite link copied')))}><LinkIcon size={20} />{t('Share the link')}</button>
            <button type="button" className="button" onClick={() => withdraw(link.id)}>{t('Withdraw the link')}</button>
          </>
        )}
      </div>
    </Sheet>
  )
}
