// Profile photos. They need the user's token, so an <img> gets them by blob URLs.
import { t } from '../i18n'

export class Photos {
  private readonly kept = new Map<string, { version: string; url: Promise<string | undefined> }>()

  constructor(private readonly get: (user: string) => Promise<Blob | undefined>) {}

  /** Asks once for each version, and again after a failure. Never rejects. */
  readonly load = (user: string, version: string): Promise<string | undefined> => {
    const old = this.kept.get(user)
    if (old?.version === version) return old.url
    this.drop(user)
    const url: Promise<string | undefined> = this.get(user).then((blob) => blob && URL.createObjectURL(blob), () => {
      if (this.kept.get(user)?.url === url) this.kept.delete(user)
      return undefined
    })
    this.kept.set(user, { version, url })
    return url
  }

  clear(): void {
    for (const user of this.kept.keys()) this.drop(user)
  }

  private drop(user: string): void {
    void this.kept.get(user)?.url.then((url) => url && URL.revokeObjectURL(url))
    this.kept.delete(user)
  }
}

/** Twice what the mesh keeps. */
const side = 512
/** Decoding a larger file may end the page on a phone. */
const maxMegabytes = 40

/** Returns the square in the middle of a picture as a small JPEG, without its metadata. Throws an Error for the user. */
export async function squareOf(file: Blob): Promise<Blob> {
  if (file.size > maxMegabytes * 1e6) throw new Error(t('This file is too large. Choose a photo of up to {size} MB.', { size: maxMegabytes }))
  const picture = file.type.includes('svg') ? undefined : await createImageBitmap(file).catch(() => undefined)
  const jpeg = picture && (await crop(picture))
  if (!jpeg) throw new Error(t('This file is not a photo. Choose a JPEG, PNG or WebP image.'))
  return jpeg
}

function crop(picture: ImageBitmap): Promise<Blob | null> {
  const { width, height } = picture
  const from = Math.min(width, height)
  const canvas = Object.assign(document.createElement('canvas'), { width: side, height: side })
  const pen = Object.assign(canvas.getContext('2d')!, { fillStyle: '#fff', imageSmoothingQuality: 'high' })
  pen.fillRect(0, 0, side, side) // JPEG would make what is transparent black.
  pen.drawImage(picture, (width - from) / 2, (height - from) / 2, from, from, 0, 0, side, side)
  picture.close()
  return new Promise((resolve) => canvas.toBlob(resolve, 'image/jpeg', 0.9))
}
