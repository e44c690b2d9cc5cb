/**
 * Defines window.camera(lines), a track whose frames contain their time, and window.age(video), which returns the age in milliseconds of the
 * frame on screen. The time is a row of black and white fields at the top: 16 bits of milliseconds and 4 check bits.
 * window.ssim(frame, captured, lines, shrink) compares the luma of a frame with what a camera drew at that time, in blocks of 8×8 (Wang et al., 2004),
 * at 1/shrink of the camera's size.
 * With window.footage, a list of I420 frames of the camera's size, the camera plays those forwards and backwards in place of its drawn scene.
 * All work on the planes of YUV frames, since drawing canvases of 720 lines in two browsers would use all of two processors.
 * This function runs in a page: evaluate it before functions that use camera or age.
 */
export function defineCamera() {
  const fields = 20
  const rate = 20 // the SDK's frame rate for 640×360
  const check = (ms) => (ms ^ (ms >> 4) ^ (ms >> 8) ^ (ms >> 12) ^ 5) & 15

  /** A plane of a picture somewhat larger than the camera's: patches of one shade each. */
  const wall = (width, height, seed) => {
    const [w, h] = [Math.ceil(width * 1.1), Math.ceil(height * 1.1)]
    const data = new Uint8Array(w * h).fill(128)
    for (let i = 0; i < 150; i++) {
      const [x, y] = [(i * 7919) % w, (i * 104729) % h]
      const [right, bottom] = [Math.min(w, x + width / (4 + (i % 12))), Math.min(h, y + height / (4 + (i % 9)))]
      for (let row = y; row < bottom; row++) data.fill(90 + ((i * seed) % 70), row * w + x, row * w + right)
    }
    return { width, height, w, data }
  }

  const planesOf = (lines, width = (lines * 16) / 9) => [wall(width, lines, 31), wall(width / 2, lines / 2, 47), wall(width / 2, lines / 2, 59)]
  const head = [190, 110, 150] // its shade in each plane

  /** Draws the scene as it is at a time. */
  const draw = (planes, picture, now) => {
    if (window.footage) {
      const { length } = window.footage
      const i = Math.floor((now * rate) / 1000) % (2 * length)
      return picture.set(window.footage[Math.min(i, 2 * length - 1 - i)].subarray(0, picture.length))
    }
    const t = now / 1000
    let at = 0
    for (const [i, p] of planes.entries()) {
      const [left, top] = [Math.round((0.05 + 0.01 * Math.sin(t)) * p.width), Math.round((0.05 + 0.01 * Math.sin(1.7 * t)) * p.height)]
      for (let y = 0; y < p.height; y++, at += p.width) {
        picture.set(p.data.subarray((top + y) * p.w + left, (top + y) * p.w + left + p.width), at)
        const half = p.width * 0.12 * Math.sqrt(Math.max(0, 1 - ((y / p.height - 0.6) / 0.28) ** 2))
        const middle = p.width * (0.5 + 0.1 * Math.sin(1.3 * t))
        picture.fill(head[i], at + Math.round(middle - half), at + Math.round(middle + half))
      }
    }
  }

  window.camera = (lines) => {
    const [width, height] = [(lines * 16) / 9, lines]
    const planes = planesOf(lines)
    const picture = new Uint8Array(width * height * 1.5)
    const track = new window.MediaStreamTrackGenerator({ kind: 'video' })
    const out = track.writable.getWriter()
    let drawn
    setInterval(() => {
      const now = Date.now()
      if (window.footage && drawn === (drawn = Math.floor((now * rate) / 1000))) return // Each of its frames is sent once.
      draw(planes, picture, now)
      const ms = now & 0xffff
      const mark = (ms << 4) | check(ms)
      for (let y = 0; y < width / fields; y++) {
        for (let i = 0; i < fields; i++) picture.fill((mark >> i) & 1 ? 235 : 16, y * width + (i * width) / fields, y * width + ((i + 1) * width) / fields)
      }
      if (out.desiredSize > 0) out.write(new window.VideoFrame(picture, { format: 'I420', codedWidth: width, codedHeight: height, timestamp: performance.now() * 1000 }))
    }, 1000 / rate / (window.footage ? 4 : 1))
    return track
  }

  let original
  window.ssim = async (frame, captured, lines, shrink = 1) => {
    const width = (lines * 16) / 9
    original ??= { planes: planesOf(lines).slice(0, 1), luma: new Uint8Array(width * lines) }
    const data = new Uint8Array(frame.allocationSize())
    const [{ offset, stride }] = await frame.copyTo(data)
    const scale = frame.visibleRect.width / width
    draw(original.planes, original.luma, captured)
    let [sum, blocks] = [0, 0]
    for (let top = width / fields + 12; top + 8 * shrink <= lines; top += 12) {
      for (let left = 0; left + 8 * shrink <= width; left += 12, blocks++) {
        let [a, b, squares, products] = [0, 0, 0, 0]
        for (let i = 0; i < 64; i++) {
          let [was, is] = [0, 0]
          for (let part = 0; part < shrink * shrink; part++) {
            const x = left + (i & 7) * shrink + (part % shrink)
            const y = top + (i >> 3) * shrink + Math.floor(part / shrink)
            was += original.luma[y * width + x] / shrink ** 2
            is += data[offset + Math.floor(y * scale) * stride + Math.floor(x * scale)] / shrink ** 2
          }
          a += was / 64
          b += is / 64
          squares += (was * was + is * is) / 64
          products += (was * is) / 64
        }
        sum += ((2 * a * b + 6.5) * (2 * (products - a * b) + 58.5)) / ((a * a + b * b + 6.5) * (squares - a * a - b * b + 58.5))
      }
    }
    return sum / blocks
  }

  window.age = async (video, now = Date.now()) => {
    const frame = new window.VideoFrame(video)
    const size = frame.codedWidth / fields
    const row = { x: 0, y: 2 * Math.round(size / 4), width: frame.codedWidth, height: 2 }
    const data = new Uint8Array(frame.allocationSize({ rect: row }))
    await frame.copyTo(data, { rect: row })
    frame.close()
    let mark = 0
    for (let i = 0; i < fields; i++) if (data[Math.round((i + 0.5) * size)] > 127) mark |= 1 << i
    const ms = mark >> 4
    return check(ms) === (mark & 15) ? (now - ms) & 0xffff : undefined
  }
}
