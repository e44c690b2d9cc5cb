// The overview: what got worse since the period before, by project, region, network, SDK and version.
import { useCallback } from 'react'
import { asText, percent } from '../format'
import { allId, defaultId } from '../projects/answers'
import { useKnown } from '../projects/known'
import { hashOf, type Route } from '../route'
import { Table } from '../tables'
import type { Ask, Figures, Overview, Row } from './answers'
import { Results } from './Search'
import { Pending, useAnswer } from './useAnswer'
import { failureFigures, mosText } from './words'

const periods = [['1', '1 hour'], ['24', '24 hours'], ['168', '7 days']] as const
const groups = [['regions', 'Region'], ['networks', 'Network'], ['sdks', 'SDK'], ['versions', 'Version']] as const

export function Trends({ route }: { route: Route }) {
  const { project, alone, hours = '24' } = route
  const several = useKnown().choices.length > 1
  const all = several && !project && !alone
  const answer = useAnswer(useCallback((ask: Ask) => ask<Overview>('/overview', { hours, ...(all && { project: allId }) }), [hours, all]))
  return (
    <>
      <section className="console-card" aria-labelledby="trends-title">
        <div className="console-title">
          <h2 id="trends-title">Quality trends</h2>
          {several && (
            <nav className="console-tabs" aria-label="Scope">
              <a href={hashOf({ ...route, project: undefined, alone: undefined })} aria-current={all}>All projects</a>
              <a href={hashOf({ ...route, alone: '1' })} aria-current={!all}>Project {asText(project ?? defaultId)}</a>
            </nav>
          )}
          <nav className="console-tabs" aria-label="Period">
            {periods.map(([h, label]) => <a key={h} href={hashOf({ ...route, hours: h })} aria-current={h === hours}>{label}</a>)}
          </nav>
        </div>
        <Pending answer={answer} waiting="Comparing…" />
        {answer.current && <Comparison route={route} overview={answer.value!} period={periods.find(([h]) => h === hours)?.[1] ?? `${hours} hours`} />}
      </section>
      {answer.value && <Results route={route} />}
    </>
  )
}

function Comparison({ route, overview, period }: { route: Route; overview: Overview; period: string }) {
  const { total } = overview
  if (total.now.sessions === 0) return <p className="console-hint">No session began in the last {period}.</p>
  const worse = [['projects', 'Project'] as const, ...groups].flatMap(([key, title]) => (overview[key] ?? []).filter((r) => r.worse).map((r) => `${title} ${asText(r.name)}`))
  const summary = worse.length > 0 ? `Worse: ${worse.slice(0, 4).join(' · ')}${worse.length > 4 ? ` and ${worse.length - 4} more` : ''}`
    : total.worse ? 'All sessions together got worse' : total.before.sessions === 0 ? 'The period before has no sessions to compare with' : 'Nothing got worse in MOS or bad time'
  return (
    <>
      <p className="console-sum" data-trouble={worse.length > 0 || total.worse}>{summary}</p>
      <dl className="facts large">
        <div><dt>Sessions</dt><dd>{change(total, sessionsText)}</dd></div>
        <div><dt>Minutes</dt><dd>{change(total, (f) => Math.round(f.minutes).toLocaleString('en'))}</dd></div>
        <div><dt>MOS</dt><dd>{change(total, (f) => mosText(f.mos))}</dd></div>
        <div><dt>Bad time</dt><dd>{change(total, badText)}</dd></div>
        {failureFigures.map(([label, text]) => <div key={label}><dt>{label}</dt><dd>{change(total, text)}</dd></div>)}
      </dl>
      {overview.projects && (
        <Table
          label="Quality by Project" empty="" head={['Project', 'Sessions', 'MOS', 'Bad time', ...failureFigures.map(([label]) => label)]}
          rows={overview.projects.map((r) => ({
            key: r.name,
            chosen: r.worse,
            cells: [
              <><a className="console-link" href={hashOf({ ...route, project: r.name, alone: '1' })}>{r.name}</a>{r.worse && <em className="tag warn">worse</em>}</>,
              sessionsText(r.now), change(r, (f) => mosText(f.mos)), change(r, badText), ...failureFigures.map(([, text]) => text(r.now)),
            ],
          }))}
        />
      )}
      <div className="trends">
        {groups.map(([key, title]) => (
          <Table
            key={key} label={`Quality by ${title}`} empty="" head={[title, 'Sessions', 'MOS', 'Bad time']}
            rows={overview[key].map((r) => ({
              key: r.name,
              chosen: r.worse,
              cells: [<><bdi>{asText(r.name)}</bdi>{r.worse && <em className="tag warn">worse</em>}</>, sessionsText(r.now), change(r, (f) => mosText(f.mos)), change(r, badText)],
            }))}
          />
        ))}
      </div>
      <p className="console-hint">
        {total.before.sessions > 0 && `“Was” is the figure of the ${period} before. `}
        MOS runs from 1 to 4.5. Bad time is the share with a MOS under 3.1, or without a connection. A failed
        connection is an admitted join whose media never connected.
      </p>
    </>
  )
}

const sessionsText = (f: Figures) => f.sessions.toLocaleString('en')
const badText = (f: Figures) => (f.mos > 0 ? percent(f.bad_share) : '–')

function change({ now, before }: Row, text: (f: Figures) => string) {
  return <>{text(now)} {before.sessions > 0 && <small>was {text(before)}</small>}</>
}
