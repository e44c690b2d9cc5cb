import { type CSSProperties, memo, useEffect, useRef } from 'react'
import { language, t } from '../i18n'
import { hue, initials } from '../names'
import { HandIcon, MicOffIcon } from '../ui/icons'
import { useFit } from './fit'
import type { Inspector } from './inspect'
import { marked } from './speaker'
import type { Quality, Tile } from './view'

const bars: Record<Quality, number> = { excellent: 3, good: 2, poor: 1, lost: 0, unknown: -1 }
const spoken: Record<Quality, string> = { excellent: t('Excellent connection'), good: t('Good connection'), poor: t('Poor connection'), lost: t('Connection lost'), unknown: '' }

/** hand is the place of the participant's raised hand, or 0. */
export const TileView = memo(
  function TileView({ tile, hand, inspect }: { tile: Tile; hand: number; inspect: Inspector }) {
    const { name } = tile
    const label = tile.screen ? (tile.local ? t('Your screen') : t('{name}’s screen', { name })) : tile.local ? t('{name} (you)', { name }) : name
    const shown = marked({ name: label, guest: tile.guest })
    const { ref, whole, toggle } = useFit(!tile.local && !tile.screen && Boolean(tile.track ?? tile.direct))
    return (
      <article ref={ref} className="tile" data-whole={whole} data-identity={tile.identity} data-local={tile.local}
        data-screen={tile.screen} data-speaking={tile.speaking} data-muted={!tile.micOn}
        data-video={Boolean(tile.track ?? tile.direct)}
        aria-label={label} aria-description={tile.guest ? t('Guest') : undefined}>
        {tile.track ? (
          <Video tile={tile} inspect={inspect} />
        ) : !tile.direct && (
          <div className="tile-empty" style={{ '--hue': hue(tile.person) } as CSSProperties}>
            <span className="avatar" style={{ '--hue': hue(tile.person) } as CSSProperties}>{initials(tile.name)}</span>
          </div>
        )}
        {tile.direct && <DirectVideo stream={tile.direct} />}
        {/* A node does not say whether it pauses a video for the path or for a bitrate ceiling. */}
        {tile.paused && <span className="tile-paused">{tile.local ? t('Video returns when the connection allows') : t('Video is paused by the connection or a data limit')}</span>}
        {toggle && <button type="button" className="tile-fit" aria-label={whole ? t('Fill the tile with {name}', { name }) : t('Show all of {name}’s video', { name })} onClick={toggle} />}
        {hand > 0 && <Hand place={hand} />}
        <footer className="tile-foot">
          <span className="tile-name">
            {!tile.micOn && !tile.screen && <span className="tile-muted" role="img" aria-label={t('Muted')}><MicOffIcon size={15} /></span>}
            <span dir={shown === name ? 'auto' : undefined}>{shown}</span>
          </span>
          {bars[tile.quality] >= 0 && !tile.screen && (
            <span className="bars" data-level={bars[tile.quality]} role="img" aria-label={spoken[tile.quality]} title={spoken[tile.quality]}><i /><i /><i /></span>
          )}
        </footer>
      </article>
    )
  },
  (a, b) => a.inspect === b.inspect && a.hand === b.hand && (Object.keys(b.tile) as (keyof Tile)[]).every((k) => a.tile[k] === b.tile[k]),
)

export function Hand({ place }: { place: number }) {
  return <span className="hand" role="img" aria-label={t('Raised hand, number {place}', { place })}><HandIcon size={17} />{place.toLocaleString(language)}</span>
}

function Video({ tile, inspect }: { tile: Tile; inspect: Inspector }) {
  const ref = useRef<HTMLVideoElement>(null)
  const { track, identity, local, screen } = tile
  useEffect(() => {
    const element = ref.current
    if (!element || !track) return
    track.attach(element)
    const unwatch = local || screen ? undefined : inspect.watch(identity, element)
    return () => {
      unwatch?.()
      track.detach(element)
    }
  }, [track, identity, local, screen, inspect])
  return <video ref={ref} className={tile.mirrored ? 'mirrored' : ''} autoPlay playsInline muted={local} />
}

function DirectVideo({ stream }: { stream: MediaStream }) {
  const ref = useRef<HTMLVideoElement>(null)
  useEffect(() => {
    if (ref.current) ref.current.srcObject = stream
  }, [stream])
  return <video ref={ref} className="direct" autoPlay playsInline muted />
}
