// Background blur: the user's choice, and its loading on demand.
import { t } from '../i18n'
import { loadPrefs, savePrefs } from '../prefs'
import type { Problem } from '../problems'

/** Carries the choice from the lobby into the call also where storage is blocked. */
let chosen: boolean | undefined

export const wantsBlur = (): boolean => (chosen ??= loadPrefs().blur ?? false)

export function chooseBlur(blur: boolean): void {
  chosen = blur
  savePrefs({ ...loadPrefs(), blur })
}

export class BlurError extends Error {}

export const blurProblem: Problem = {
  title: t('The background cannot be blurred'),
  text: t('This device cannot do it, or the download failed. Your camera stays off until you try again or switch the blur off.'),
}

/** Returns a processor for one camera track. If it cannot start, it stops that track and throws BlurError. onBroken is called if it fails later. */
export async function newBlur(onBroken: () => void) {
  try {
    return await (await import('./blurrer')).create(onBroken)
  } catch (cause) {
    throw new BlurError('blur cannot be loaded', { cause })
  }
}
