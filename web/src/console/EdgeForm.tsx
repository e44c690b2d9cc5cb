// Asks the node which edge an address gets, and shows why.
import { useEffect, useState, type FormEvent } from 'react'
import { sentence } from '../edges'
import { AlertIcon } from '../ui/icons'
import { FetchError } from './answer'
import { Attribution } from './ClientPlaces'
import { fetchExplanation, learnedText, type Explanation } from './explanation'
import { asText, km } from './format'
import { placeName } from './origins'
import { Table } from './tables'

interface Question {
  address: string
  room: string
  token: string
}

/** token is empty if the console is open without one. The form then asks for it, once the node has ignored an address. */
export function EdgeForm({ token, project }: { token: string; project?: string }) {
  const [question, setQuestion] = useState<Question>()
  const [result, setResult] = useState<{ question: Question; answer?: Explanation; problem?: string }>()
  const [needsToken, setNeedsToken] = useState(false)
  useEffect(() => {
    if (!question) return
    const replaced = new AbortController()
    fetchExplanation(question.token, question.address, question.room, replaced.signal, fetch, project).then(
      (answer) => setResult({ question, answer }),
      (err: unknown) => {
        if (replaced.signal.aborted) return
        if (err instanceof FetchError && err.kind === 'token') setNeedsToken(true)
        setResult({ question, problem: err instanceof Error ? err.message : String(err) })
      },
    )
    return () => replaced.abort()
  }, [question, project])

  const ask = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = new FormData(e.currentTarget)
    const field = (name: string) => (form.get(name) as string | null) ?? ''
    setQuestion({ address: field('address').trim(), room: field('room'), token: field('token').trim() || token })
  }
  const shown = result?.question === question ? result : undefined
  return (
    <section className="console-card" aria-labelledby="edge-title" data-testid="edge-form">
      <h2 id="edge-title">Edge selection</h2>
      <form className="edge-form" onSubmit={ask}>
        <label className="login-field">
          <span>Address</span>
          <input name="address" required pattern=".*\S.*" placeholder="203.0.113.7" autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        <label className="login-field">
          <span>Room{project && ` of ${asText(project)}`} (optional)</span>
          <input name="room" autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        {needsToken && (
          <label className="login-field">
            <span>Admin token</span>
            <input name="token" type="password" autoComplete="off" />
          </label>
        )}
        <button type="submit" className="button primary">Explain</button>
      </form>
      {shown?.problem && (
        <div className="problem" role="alert">
          <AlertIcon />
          <div><strong>No result for this address.</strong> {sentence(shown.problem)}</div>
        </div>
      )}
      <div role="status">
        {question && !shown && <p className="console-hint">Querying the node…</p>}
        {shown?.answer && <Verdict question={shown.question} answer={shown.answer} />}
      </div>
      {shown?.answer && <Scores answer={shown.answer} />}
    </section>
  )
}

function Verdict({ question, answer: { client, edges, why } }: { question: Question; answer: Explanation }) {
  const place = client.country || client.city ? ` (${placeName(client)})` : ''
  return (
    <div className="edge-verdict">
      <p>
        {question.address}{place} gets <strong>{edges[0]!.node}</strong>{question.room && ` for the room “${asText(question.room)}”`}
        <em className="tag">{why.reason}</em>
      </p>
      <p>{why.text}</p>
    </div>
  )
}

const part = (x: number) => `${Math.round(x)} ms`.replace('-', '−')

function Scores({ answer: { edges, why, attribution } }: { answer: Explanation }) {
  return (
    <>
      <Table
        label="Edge scores" empty="" head={['Edge', 'Score', 'Path', 'Room', 'Load', 'Distance', 'Learned']}
        rows={edges.map(({ node, score, ...e }) => ({
          key: node,
          cells: [
            <>{node}{e.draining && <em className="tag warn">draining</em>}{e.load >= 1 && <em className="tag warn">full</em>}</>,
            <strong key="s">{part(score.total_ms)}</strong>,
            part(score.path_ms), part(score.room_ms), `${part(score.load_ms)} at ${Math.round(e.load * 100)} %`, km(e.distance_km), learnedText(score.learned),
          ],
        }))}
      />
      <p className="console-hint">
        The score is the sum of path, room and load. The lowest wins, unless a rule or a trial names the region.
        {why.network && ` The mesh learns RTTs for the network ${why.network}.`}
      </p>
      {attribution && <Attribution text={attribution} />}
    </>
  )
}
