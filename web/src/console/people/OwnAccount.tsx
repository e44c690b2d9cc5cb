// The devices and passkeys of the operator who is signed in.
import { fetchJSON } from '../answer'
import { asText, timeText } from '../format'
import { Pending, useGated } from '../gate'
import { roleText } from '../operator'
import { Card, Confirm } from '../projects/parts'
import { useReveal } from '../projects/Secrets'
import { useChange } from '../projects/useChange'
import { Table } from '../tables'
import type { Link, Operator } from './answers'

const path = 'v1/console/account'
const load = (token: string, signal: AbortSignal) => fetchJSON<Operator>(path, token, signal, fetch)
const nameOf = ({ name }: { name?: string }) => (name ? asText(name) : 'Unnamed')

export function OwnAccount() {
  const answer = useGated(load, Boolean)
  const reveal = useReveal()
  const { run, problem } = useChange('Nothing was changed.')
  const remove = (kind: 'devices' | 'passkeys', id: string) => run(async (send) => {
    await send(`${path}/${kind}/${encodeURIComponent(id)}`, { method: 'DELETE' })
    answer.reload()
  })
  const add = () => run(async (send) => reveal({ title: 'Open this on your other device', link: await send<Link>(`${path}/links`, { method: 'POST' }) }))
  const own = answer.value
  return (
    <>
      {problem}
      <Card title="Your devices" beside={own && !own.oidc && <button type="button" className="button small" onClick={add}>Add a device</button>}>
        <Pending answer={answer} waiting="Loading your account…" />
        {own && <p className="console-hint">{roleText(own)}. The audit log names you <bdi>{asText(`operator:${own.user}`)}</bdi>.</p>}
        {own && (
          <Table
            label="Your devices" empty="No device is signed in." head={['Device', 'Signed in', 'Last renewed', 'Action']}
            rows={own.devices.map((d) => ({
              key: d.id,
              cells: [
                <bdi key="n">{nameOf(d)}</bdi>, timeText(d.signed_in_at), timeText(d.renewed_at),
                d.current ? 'This device' : <Confirm key="r" label="Sign out" name={`Sign out ${nameOf(d)}`} warning="If the device is lost, remove its passkey too." onConfirm={() => remove('devices', d.id)} />,
              ],
            }))}
          />
        )}
      </Card>
      {own && !own.oidc && (
        <Card title="Your passkeys">
          <Table
            label="Your passkeys" empty="You have no passkey." head={['Made on', 'Created', 'Last used', 'Action']}
            rows={own.passkeys.map((p) => ({
              key: p.id,
              cells: [
                <><bdi>{nameOf(p)}</bdi>{p.synced && <em className="tag">synced</em>}</>, timeText(p.created_at), timeText(p.used_at),
                own.passkeys.length === 1 ? 'Your only passkey' : <Confirm key="r" label="Remove" name={`Remove the passkey of ${nameOf(p)}`} warning="Other devices that have signed in with it are signed out." onConfirm={() => remove('passkeys', p.id)} />,
              ],
            }))}
          />
        </Card>
      )}
    </>
  )
}
