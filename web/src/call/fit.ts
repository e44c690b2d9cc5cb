// Whether a video fills its tile, or is shown whole.
import { useEffect, useRef, useState } from 'react'

/** A video is shown whole if filling its tile would leave less than this share of it. */
const leastShare = 0.6
/** Above this share, filling cuts off too little to offer a choice. */
const nearlyAll = 0.95

/** Returns the share of a video that is visible when it fills a tile. Both are given as width over height. */
export const visibleShare = (video: number, tile: number) => Math.min(video / tile, tile / video) || 1

/** Follows the shapes of a tile and of the video in it. toggle is undefined while they are alike. */
export function useFit(enabled: boolean) {
  const ref = useRef<HTMLElement>(null)
  const [share, setShare] = useState(1)
  const [chosen, setChosen] = useState<boolean>()
  useEffect(() => {
    const tile = ref.current
    if (!tile || !enabled) return
    const measure = () => {
      const video = [...tile.querySelectorAll('video')].find((v) => v.videoWidth > 0)
      if (video) setShare(visibleShare(video.videoWidth / video.videoHeight, tile.clientWidth / tile.clientHeight))
    }
    const observer = new ResizeObserver(measure)
    observer.observe(tile)
    tile.addEventListener('resize', measure, true) // A video's event does not bubble.
    return () => {
      observer.disconnect()
      tile.removeEventListener('resize', measure, true)
    }
  }, [enabled])
  const differ = enabled && share < nearlyAll
  const whole = differ && (chosen ?? share < leastShare)
  return { ref, whole, toggle: differ ? () => setChosen(!whole) : undefined }
}
