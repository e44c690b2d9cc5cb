// A load balancer that a test points at one node after another. It has a thread of its own: on a busy machine, a test's event loop lags seconds
// behind the frames of a native SDK, which gives up a connection whose pong is two seconds late.
import { once } from 'node:events'
import net from 'node:net'
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads'

/** One address for all nodes. A client that finds no /rtc/v1 uses two peer connections, as the SDKs for phones do. */
export async function oneAddress(t, url, connections) {
  const worker = new Worker(new URL(import.meta.url), { workerData: { url, connections } })
  t.after(() => worker.terminate())
  const [port] = await once(worker, 'message')
  return { url: `ws://127.0.0.1:${port}`, moveTo: (next) => worker.postMessage(next) }
}

function serve({ url, connections }) {
  const sockets = new Set()
  const server = net.createServer((client) => {
    client.on('error', () => {}).once('data', (request) => {
      if (connections === 2 && request.toString().startsWith('GET /rtc/v1')) return client.end('HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n')
      const { hostname, port } = new URL(url)
      const node = net.connect(Number(port), hostname).on('error', () => {})
      node.write(request)
      client.pipe(node).pipe(client)
      sockets.add(client).add(node)
    })
  })
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port))
  parentPort.on('message', (next) => {
    url = next
    for (const s of sockets) s.destroy()
  })
}

if (!isMainThread) serve(workerData)
