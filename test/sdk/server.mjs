// A mesh of three nodes, and its server API as livekit-server-sdk presents it.
import { AccessToken, IngressClient, RoomServiceClient } from 'livekit-server-sdk'
import { startMesh } from '../../web/e2e/mesh.mjs'

const key = 'devkey'
const secret = 'secret'

export async function openMesh(name) {
  // SDK_URL is another server with the same key, to see what it does in these scenarios.
  const other = process.env.SDK_URL
  const mesh = other
    ? { regions: Array(3).fill({ url: other, http: other.replace(/^ws/, 'http') }), stop: () => {} }
    : await startMesh(name, ['--log', 'info'])
  const apis = mesh.regions.map((r) => new RoomServiceClient(r.http, key, secret))
  return {
    stop: mesh.stop,
    urls: mesh.regions.map((r) => r.url),
    async token(room, identity, grant = {}) {
      const token = new AccessToken(key, secret, { identity, name: identity, ttl: '1h' })
      token.addGrant({ roomJoin: true, room, canUpdateOwnMetadata: true, ...grant })
      return token.toJwt()
    },
    /** Returns the Ingress API of a node. */
    ingresses: (node) => new IngressClient(mesh.regions[node].http, key, secret),
    /** Calls a method of RoomServiceClient at a node. Texts to send become bytes. */
    async api(node, method, ...args) {
      if (method === 'sendData') args[1] = new TextEncoder().encode(args[1])
      const answer = await apis[node][method](...args)
      return JSON.parse(JSON.stringify(answer ?? null, (_, v) => (typeof v === 'bigint' ? Number(v) : v)))
    },
  }
}
