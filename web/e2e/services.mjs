// Outside services for the app, on loopback: a push service and an identity provider.
import { createDecipheriv, createECDH, createHash, generateKeyPairSync, hkdfSync, randomBytes, sign } from 'node:crypto'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'

export async function serve(handle) {
  const server = createServer((req, res) => void buffer(req).then((body) => handle(new URL(req.url, url), body, res, req.headers)))
  await new Promise((listening) => server.listen(0, '127.0.0.1', listening))
  server.unref()
  const url = `http://127.0.0.1:${server.address().port}`
  return url
}

/** Has one subscription, and decrypts its messages (RFC 8291) into messages. */
export async function pushService() {
  const key = createECDH('prime256v1')
  const [own, auth, messages] = [key.generateKeys(), randomBytes(16), []]
  const url = await serve((_, body, res) => {
    const derive = (secret, salt, info, n) => Buffer.from(hkdfSync('sha256', secret, salt, info, n))
    const [salt, sender] = [body.subarray(0, 16), body.subarray(21, 86)]
    const secret = derive(key.computeSecret(sender), auth, Buffer.concat([Buffer.from('WebPush: info\0'), own, sender]), 32)
    const cipher = createDecipheriv('aes-128-gcm', derive(secret, salt, 'Content-Encoding: aes128gcm\0', 16), derive(secret, salt, 'Content-Encoding: nonce\0', 12))
    const plain = Buffer.concat([cipher.setAuthTag(body.subarray(-16)).update(body.subarray(86, -16)), cipher.final()])
    messages.push(plain.subarray(0, plain.lastIndexOf(2)).toString())
    res.writeHead(201).end()
  })
  return { url, messages, subscription: { endpoint: `${url}/1`, keys: { p256dh: own.toString('base64url'), auth: auth.toString('base64url') } } }
}

/** Signs everybody in as the same user, by the authorization code flow with PKCE. The first ID token lasts firstSeconds. With a secret, the client needs it. */
export async function identityProvider(secret, firstSeconds = -3600) {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const grants = []
  let challenge, client
  const idToken = (seconds) => {
    const now = Math.floor(Date.now() / 1000)
    const text = [{ alg: 'RS256', kid: '1' }, { iss: url, aud: client, sub: 'dora', name: 'Dora', iat: now, exp: now + seconds }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
    return `${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`
  }
  const url = await serve(({ pathname, searchParams: query }, body, res, headers) => {
    const json = (value, status = 200) => res.writeHead(status, { 'content-type': 'application/json', 'access-control-allow-origin': '*' }).end(JSON.stringify(value))
    if (pathname === '/keys') return json({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: '1', alg: 'RS256' }] })
    if (pathname === '/authorize') {
      challenge = query.get('code_challenge')
      client = query.get('client_id')
      return res.writeHead(302, { location: `${query.get('redirect_uri')}?code=1&state=${query.get('state')}` }).end()
    }
    if (pathname !== '/token') return json({ issuer: url, authorization_endpoint: `${url}/authorize`, token_endpoint: `${url}/token`, jwks_uri: `${url}/keys` })
    if (secret && headers.authorization !== `Basic ${btoa(`meridian:${secret}`)}`) return json({ error: 'invalid_client' }, 401)
    const form = new URLSearchParams(body.toString())
    const first = form.get('grant_type') === 'authorization_code'
    if (first && createHash('sha256').update(form.get('code_verifier')).digest('base64url') !== challenge) return json({ error: 'invalid_grant' }, 400)
    grants.push(form.get('grant_type'))
    json({ token_type: 'Bearer', access_token: 'unused', refresh_token: 'again', id_token: idToken(first ? firstSeconds : 3600) })
  })
  return { url, grants }
}
