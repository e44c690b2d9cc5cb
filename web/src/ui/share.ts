import { t } from '../i18n'

/** Offers a link to the phone's other apps, or else copies it. Resolves to true if it was copied. Never rejects. */
export async function shareLink(url: string): Promise<boolean> {
  try {
    if (navigator.share && !matchMedia('(any-pointer: fine)').matches) await navigator.share({ title: t('Join me on Meridian'), url })
    else return await navigator.clipboard.writeText(url).then(() => true)
  } catch (err) {
    if ((err as Error).name !== 'AbortError') prompt(t('Copy this link to invite others'), url)
  }
  return false
}

/** Copies a link that is for the user alone. Resolves to false if the browser refuses, and shows the link then. */
export async function copyLink(url: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(url)
    return true
  } catch {
    prompt(t('Copy link'), url)
    return false
  }
}
