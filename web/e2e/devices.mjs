// Options of Person.open for a page that chooses its codec, as some kind of device.

/** Runs in a page before all other scripts: its device has the cores for VP9. A broken one decodes no VP9 although it claims to. */
function asComputer(broken) {
  Object.defineProperty(navigator, 'hardwareConcurrency', { value: 8 })
  if (!broken) return
  const read = RTCPeerConnection.prototype.getStats
  RTCPeerConnection.prototype.getStats = async function () {
    const report = await read.call(this)
    return new Map([...report].map(([id, s]) => [id, report.get(s.codecId)?.mimeType === 'video/VP9' ? { ...s, framesDecoded: 0 } : s]))
  }
}

export const chooses = (broken = false) => ({ more: { codec: 'auto' }, before: [asComputer, broken] })

export const asPhone = { more: { codec: 'auto' }, before: [() => Object.defineProperty(navigator, 'userAgent', { value: `${navigator.userAgent} Mobile` })] }
