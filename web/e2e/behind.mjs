// Measures how far WebRTC and hls.js are behind the camera, by a clock in the picture: node e2e/behind.mjs [--seconds 30] [--height 360] [--zerolatency] [--nginx]
// ffmpeg streams by RTMP to us-east with OBS's defaults, and both viewers are in eu-west. With --nginx, HLS comes through that as a cache.
// It prints JSON, and fails if hls.js is more than 5 s behind.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { makeBroadcast, makeStreamKey, startEncoder, Viewer } from './broadcast.mjs'
import { startMesh, stopperOf } from './mesh.mjs'
import { openBrowser, sleep, until } from './people.mjs'
import { freePorts } from './ports.mjs'

const targetMs = 5000
const { values } = parseArgs({ options: { seconds: { type: 'string', default: '30' }, height: { type: 'string', default: '360' }, zerolatency: { type: 'boolean' }, nginx: { type: 'boolean' } } })
const [seconds, height] = [Number(values.seconds), Number(values.height)]
if (!(seconds >= 1) || ![180, 360, 720, 1080].includes(height)) throw new Error('--seconds must be at least 1, and --height 180, 360, 720 or 1080')

const mesh = await startMesh('behind-mesh', ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'])
let browser, encoder, cache
try {
  const [us, eu] = mesh.regions
  const { code } = await makeBroadcast(us, 'behind', { webrtc_viewers: 1 })
  browser = await openBrowser()
  encoder = startEncoder(us, await makeStreamKey(us, 'behind'), { height, zerolatency: values.zerolatency })
  if (values.nginx) cache = await startCache(eu)
  const viewers = {}
  for (const via of ['webrtc', 'hls']) await (viewers[via] = await Viewer.open(browser, (via === 'hls' && cache) || eu, code, via)).plays(via)

  const samples = { webrtc: [], hls: [] }
  for (const end = Date.now() + 1000 * seconds; Date.now() < end; await sleep(250)) {
    for (const via in viewers) samples[via].push((await viewers[via].clock())?.behindMs)
  }
  const result = {}
  for (const via in samples) {
    const read = samples[via].filter((ms) => ms !== undefined).map(Math.round).sort((a, b) => a - b)
    result[via] = { median_ms: read[read.length >> 1], min_ms: read[0], max_ms: read.at(-1), samples: read.length, without_frame: samples[via].length - read.length }
  }
  console.log(JSON.stringify(result))
  if (!(result.hls.median_ms <= targetMs)) {
    console.error(`hls.js is more than ${targetMs} ms behind the camera`)
    process.exitCode = 1
  }
} finally {
  await Promise.all([encoder?.stop(), browser?.close(), cache?.stop(), mesh.stop()])
}

/** Runs nginx in front of a node, with the rules of docs/apps/hls.md. */
async function startCache(node) {
  const [dir, port] = [mkdtempSync(`${tmpdir()}/meridian-nginx-`), await freePorts()]
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path tmp;`).join(' ')
  writeFileSync(`${dir}/nginx.conf`, `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${folders} proxy_cache_path cache keys_zone=hls:1m;
      server { listen 127.0.0.1:${port}; location / { proxy_pass ${node.http}; } location /v1/hls/ { proxy_pass ${node.http}; proxy_cache hls; } } }`)
  const nginx = spawn('nginx', ['-p', dir, '-e', 'stderr', '-c', 'nginx.conf'], { stdio: 'inherit', env: { PATH: `${process.env.PATH}:/usr/sbin` } })
  const [stop, http] = [stopperOf(nginx), `http://127.0.0.1:${port}`]
  if (!nginx.pid) throw new Error("--nginx needs that program: run 'scripts/need deploy'")
  await until('nginx answers', async () => (await fetch(`${http}/healthz`)).ok)
  return { name: node.name, http, stop: () => stop().then(() => rmSync(dir, { recursive: true })) }
}
