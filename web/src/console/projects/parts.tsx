// Small parts that the views of projects share.
import { useId, useRef, useState, type ReactNode } from 'react'
import type { Project } from './answers'

export function Card({ title, beside, children }: { title: string; beside?: ReactNode; children: ReactNode }) {
  const id = useId()
  return (
    <section className="console-card project-card" aria-labelledby={id}>
      <div className="console-title"><h2 id={id}>{title}</h2>{beside}</div>
      {children}
    </section>
  )
}

const states = { active: 'Active', suspended: 'Suspended', deleting: 'Being deleted', deleted: 'Deleted' }

export function State({ project: { state } }: { project: Project }) {
  return <em className={state === 'active' ? 'tag state' : 'tag state warn'}>{states[state]}</em>
}

/** Returns the day in UTC of a time of the API. */
export const dayText = (time?: string) => (time ? new Date(time).toISOString().slice(0, 10) : '–')

/** A button that says what will happen, and acts only after a second one is pressed. name is for screen readers, where the label is not enough. */
export function Confirm({ label, name, warning, onConfirm }: { label: string; name?: string; warning: string; onConfirm(): void }) {
  const [asking, setAsking] = useState(false)
  const first = useRef<HTMLButtonElement>(null)
  const confirm = () => {
    setAsking(false)
    first.current?.focus()
    onConfirm()
  }
  return (
    <span className="confirm">
      <button ref={first} type="button" className="button small" aria-label={asking ? undefined : name} onClick={() => setAsking(!asking)}>{asking ? 'Cancel' : label}</button>
      {asking && <button type="button" className="button small danger" onClick={confirm}>Yes, {label.toLowerCase()}</button>}
      {asking && <span role="alert">{warning}</span>}
    </span>
  )
}
