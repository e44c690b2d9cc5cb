// The views of who has access and what they did, which are loaded together.
import type { Route, View } from '../route'
import { AuditLog } from './AuditLog'
import { Operators } from './Operators'
import { OwnAccount } from './OwnAccount'
import { Users } from './Users'
import '../../styles/projects.css'

export default function People({ view, route }: { view: View; route: Route }) {
  if (view === 'users') return <Users key={route.project} project={route.project} />
  if (view === 'audit') return <AuditLog key={route.audit} search={route.audit ?? ''} />
  return view === 'operators' ? <Operators /> : <OwnAccount />
}
