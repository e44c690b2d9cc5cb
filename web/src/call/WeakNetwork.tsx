import { t } from '../i18n'
import { marked } from './speaker'
import type { Tile } from './view'

/** In a larger call, the tiles' bars are enough for the others. */
const mostNamed = 4

/** Says whose network is weak. Another person's losses lower one's own rating too, so that person comes first. */
export function WeakNetwork({ people, stalled }: { people: Tile[]; stalled?: boolean }) {
  const weak = people.filter((p) => p.quality === 'poor' || p.quality === 'lost')
  const other = !stalled && people.length <= mostNamed && weak.find((p) => !p.local)
  if (!other && !stalled && !weak.some((p) => p.local)) return null
  const text = other ? t('{name} has a weak network', { name: marked(other) }) : t('Your network is weak')
  return <div className="banner weak" aria-live="polite">{text}</div>
}
