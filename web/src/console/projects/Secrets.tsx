// Shows secrets that the node returns only once. The dialog is outside all views, so that it stays whatever happens to them.
import { createContext, useContext, useEffect, useId, useRef, useState } from 'react'
import { timeText } from '../format'
import type { Link } from '../people/answers'
import type { Key } from './answers'

export interface Made {
  title: string
  key?: Key
  token?: string
  link?: Link
}

export const Reveal = createContext<((made: Made) => void) | undefined>(undefined)

export const useReveal = () => useContext(Reveal)!

export function Secrets({ made: { title, key, token, link }, onClose }: { made: Made; onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const [said, setSaid] = useState('')
  useEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} className="console-card secrets" aria-labelledby="secrets-title" aria-describedby="secrets-hint" onCancel={(e) => e.preventDefault()} onClose={onClose}>
      <h2 id="secrets-title">{title}</h2>
      <p id="secrets-hint" className="console-hint">
        {link ? `Good for one use until ${timeText(link.expires_at)}. Whoever opens it first gets the account, so keep it private. It is not shown again.` : 'Copy this now. The mesh does not show a secret or a token again.'}
      </p>
      {link && <img className="invitation-code" src={link.qr} alt="QR code of the link" />}
      {link && <Copyable label="Link" value={link.url} say={setSaid} />}
      {key && <Copyable label="API key" value={key.id} say={setSaid} />}
      {key?.secret && <Copyable label="Secret" value={key.secret} say={setSaid} />}
      {token && <Copyable label="Administrator’s token" value={token} say={setSaid} />}
      <div className="console-actions">
        <button type="button" className="button primary" onClick={() => dialog.current?.close()}>Done</button>
        <p role="status">{said}</p>
      </div>
    </dialog>
  )
}

function Copyable({ label, value, say }: { label: string; value: string; say(text: string): void }) {
  const id = useId()
  const field = useRef<HTMLInputElement>(null)
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(value)
      say(`${label} copied.`)
    } catch {
      // A page without HTTPS has no clipboard.
      field.current?.select()
      say('The browser denied clipboard access. The text is selected: copy it yourself.')
    }
  }
  return (
    <div className="login-field">
      <label htmlFor={id}>{label}</label>
      <div className="with-button">
        <input ref={field} id={id} value={value} readOnly autoComplete="off" spellCheck={false} onFocus={(e) => e.target.select()} />
        <button type="button" className="button" aria-label={`Copy: ${label}`} onClick={() => void copy()}>Copy</button>
      </div>
    </div>
  )
}
