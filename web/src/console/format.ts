// Formatting of numbers and names.
import type { Health } from './model'

export const healthLabel: Record<Health, string> = { up: 'Up', doubtful: 'Degraded', down: 'Down' }

/** Returns a name chosen by users unchanged if all its characters are visible, otherwise in quotes with hidden characters escaped. */
export function asText(name: string): string {
  if (/^[^\s\p{C}"·]+( [^\s\p{C}"·]+)*$/u.test(name)) return name
  return visible(JSON.stringify(name))
}

/** Escapes the hidden characters of a text, such as those that turn the direction of writing. */
export function visible(text: string): string {
  return text.replace(/[\p{C}\p{Z}]/gu, (c) => (c === ' ' ? c : [...Array(c.length).keys()].map((i) => `\\u${c.charCodeAt(i).toString(16).padStart(4, '0')}`).join('')))
}

export function ms(x: number): string {
  return x <= 0 ? '–' : x < 10 ? `${x.toFixed(1)} ms` : `${Math.round(x)} ms`
}

export function km(x?: number): string {
  return x === undefined ? '–' : `${Math.round(x).toLocaleString('en')} km`
}

export function percent(share: number): string {
  const p = share * 100
  return p === 0 ? '0 %' : p < 0.1 ? '< 0.1 %' : p < 10 ? `${p.toFixed(1)} %` : `${Math.round(p)} %`
}

export function bits(perSecond: number): string {
  if (perSecond >= 1e9) return `${(perSecond / 1e9).toFixed(1)} Gbit/s`
  if (perSecond >= 1e6) return `${(perSecond / 1e6).toFixed(1)} Mbit/s`
  return perSecond > 0 ? `${Math.max(1, Math.round(perSecond / 1e3))} kbit/s` : '–'
}

export function count(n: number, one: string, many = `${one}s`): string {
  return `${n} ${n === 1 ? one : many}`
}

const sources: Record<string, string> = { camera: 'camera', microphone: 'microphone', screen_share: 'screen', screen_share_audio: 'screen audio' }

export function sourceLabel(type: string, kind: string): string {
  return sources[type] ?? kind
}

/** Returns a time of the API in the reader's zone. */
export function timeText(time: string, timeStyle: 'short' | 'medium' = 'short'): string {
  return new Date(time).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle })
}
