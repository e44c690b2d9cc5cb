// Finds ports for `meridian dev`, so that a test can run beside other tests and beside `make run`.
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'

// The range is below those from which the Go tests and the system take ports, and above 10080, the highest port that browsers refuse to
// open (Fetch Standard, "Port blocking"). A block is enough for three nodes.
const firstPort = 10_100
const blockPorts = 30
const blocks = 63

// Each process starts at another block, so that two which start together do not choose the same.
let next = process.pid

/** Returns the first port of a block that is free for TCP and UDP. */
export async function freePorts() {
  for (let tried = 0; tried < blocks; tried++) {
    const first = firstPort + (next++ % blocks) * blockPorts
    const ports = Array.from({ length: blockPorts }, (_, i) => first + i)
    const free = await Promise.all(ports.flatMap((port) => [opens(createServer().listen(port, '127.0.0.1')), opens(createSocket('udp4').bind(port, '127.0.0.1'))]))
    if (free.every(Boolean)) return first
  }
  throw new Error(`no ${blockPorts} ports in a row are free between ${firstPort} and ${firstPort + blocks * blockPorts}`)
}

/** Reports whether a socket gets its port, and closes it. */
function opens(socket) {
  return new Promise((resolve) => {
    socket.once('listening', () => socket.close(() => resolve(true))).once('error', () => socket.close(() => resolve(false)))
  })
}
