// Listens on a port and spreads participants over the given nodes, as the regions of their clients would. Each keeps its node.
//
// A participant's new connection waits until the node has read the one that it has closed. The Go SDK asks for TURN and rejoins without a
// pause, and on loopback no handshake's RTT keeps the two in order.
import { connect, createServer } from 'node:net'

export async function spread(port, urls) {
  const identities = []
  const closing = new Map() // by identity
  const server = createServer({ noDelay: true }, (client) => {
    client.on('error', () => {}).once('data', async (request) => {
      client.pause()
      const identity = identityOf(request)
      if (!identities.includes(identity)) identities.push(identity)
      const { hostname, port } = new URL(urls[identities.indexOf(identity) % urls.length])
      await closing.get(identity)
      if (client.destroyed) return
      const node = connect({ port: Number(port), host: hostname, noDelay: true }).on('error', () => {})
      const closed = new Promise((resolve) => node.on('close', resolve)).then(() => client.destroySoon())
      node.write(request)
      client.pipe(node).pipe(client)
      for (const event of ['end', 'close']) {
        client.on(event, () => {
          closing.set(identity, closed)
          node.unpipe(client).resume().end()
        })
      }
    })
  })
  await new Promise((listening) => server.listen(port, '127.0.0.1', listening))
  return () => server.close()
}

/** The identity in the access token of an HTTP request, if there is one. */
function identityOf(request) {
  const claims = /eyJ[\w-]+\.([\w-]+)\./.exec(request.toString('latin1'))?.[1]
  return claims && JSON.parse(Buffer.from(claims, 'base64url')).sub
}
