// The network between one phone and one node. The phone learns of no other way to the mesh.
import { createECDH } from 'node:crypto'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'

const otherKey = createECDH('prime256v1').generateKeys('base64url')

export class Proxy {
  /** What scenarios can wait for: the number of inboxes that were opened, and the device and the token of the last. */
  seen = { inboxes: 0 }
  /** What scenarios can set. The README explains each. */
  rules = {}
  /** The edges that the phone is told of. */
  edges = []
  /** By call: the latest version in an answer that the phone did not get. */
  lost = new Map()
  #inboxes = new Set()

  static async to(node) {
    const proxy = new Proxy()
    proxy.node = new URL(node.http)
    proxy.server = createServer((req, res) => proxy.#request(req, res).catch(() => res.destroy())).on('upgrade', (req, socket) => proxy.#upgrade(req, socket))
    await new Promise((listening) => proxy.server.listen(0, '127.0.0.1', listening))
    proxy.http = `http://127.0.0.1:${proxy.server.address().port}`
    proxy.edge = { url: proxy.http.replace('http', 'ws'), http: proxy.http, region: node.name }
    proxy.edges = [proxy.edge]
    return proxy
  }

  set({ silence, ...rules }) {
    Object.assign(this.rules, rules)
    for (const inbox of this.#inboxes) {
      inbox.silent ||= silence
      if (rules.down || rules.losesAnswers) inbox.close()
    }
  }

  close() {
    this.set({ down: true })
    this.server.close().closeAllConnections()
  }

  async #request(req, res) {
    const { down, far, losesAnswers, replaceOwnKey } = this.rules
    if (down) return res.destroy()
    if (far && req.url === '/readyz') return
    if (this.rules.spoilsToken) req.headers.authorization = 'Bearer spoiled'
    let body = (await buffer(req)).toString()
    if (replaceOwnKey && req.method === 'POST') body = body.replace(/("public_key": ?")[\w-]+/, `$1${otherKey}`)
    const headers = Object.entries(req.headers).filter(([name]) => ['authorization', 'content-type', 'idempotency-key'].includes(name))
    const answer = await fetch(new URL(req.url, this.node), { method: req.method, headers, body: body || undefined })
    let text = this.#replaceKey(await answer.text())
    if (losesAnswers) {
      const json = text.includes('"invitations"') ? JSON.parse(text) : {}
      const { id, version } = json.call ?? json
      if (version > (this.lost.get(id) ?? 0)) this.lost.set(id, version)
      return res.destroy()
    }
    if (req.url.startsWith('/v1/edges')) text = JSON.stringify({ edges: this.edges, client: { network: `network of ${this.edges[0].http}` } })
    res.writeHead(answer.status, { 'content-type': answer.headers.get('content-type') ?? 'text/plain', connection: 'close' }).end(text)
  }

  #upgrade(req, phone) {
    if (this.rules.down || this.rules.losesAnswers) return phone.destroy()
    const node = connect(this.node.port, this.node.hostname)
    const inbox = { close: () => [phone, node].forEach((socket) => socket.destroy()) }
    this.#inboxes.add(inbox)
    for (const [from, to] of [[phone, node], [node, phone]]) from.on('error', inbox.close).on('close', () => inbox.silent || to.end())
    node.write(`GET ${req.url} HTTP/1.1\r\n${Object.entries(req.headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`)
    phone.on('data', (data) => inbox.silent || node.write(data))
    let rest = Buffer.alloc(0)
    let opened = false
    node.on('data', (data) => {
      if (inbox.silent) return
      rest = Buffer.concat([rest, data])
      if (!opened) {
        const end = rest.indexOf('\r\n\r\n') + 4
        if (end < 4) return
        if (!rest.toString().startsWith('HTTP/1.1 101')) return inbox.close()
        const query = new URL(req.url, this.node).searchParams
        this.seen = { inboxes: this.seen.inboxes + 1, device: query.get('device'), token: query.get('access_token') ?? req.headers.authorization?.split(' ')[1] }
        phone.write(rest.subarray(0, end))
        rest = rest.subarray(end)
        opened = true
      }
      for (let frame; (frame = frameIn(rest)); rest = rest.subarray(frame.end)) {
        if (rest[0] === 0x81) rest.write(this.#replaceKey(rest.toString('utf8', frame.start, frame.end)), frame.start)
        phone.write(rest.subarray(0, frame.end))
      }
    })
  }

  /** Returns a node's text with another key of the same length for one user. */
  #replaceKey(text) {
    if (!this.rules.replaceKeyOf || !text.includes('"invitations"')) return text
    const json = JSON.parse(text)
    const keys = (json.calls ?? [json.call ?? json]).flatMap((call) => call.invitations).filter((i) => i.user === this.rules.replaceKeyOf && i.public_key)
    return keys.reduce((all, i) => all.replaceAll(i.public_key, otherKey), text)
  }
}

/** Returns where the payload of a server's first frame lies, if the frame is complete (RFC 6455 §5.2). */
function frameIn(bytes) {
  const short = bytes[1] & 0x7f
  const start = { 126: 4, 127: 10 }[short] ?? 2
  if (bytes.length < start) return undefined
  const end = start + (start === 2 ? short : start === 4 ? bytes.readUInt16BE(2) : bytes.readUInt32BE(6))
  return end <= bytes.length ? { start, end } : undefined
}
