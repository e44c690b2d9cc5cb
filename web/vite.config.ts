import { fileURLToPath } from 'node:url'
import react from '@vitejs/plugin-react'
import { defineConfig } from 'vite'
import { mediapipe } from './src/call/mediapipe-plugin.js'

/** The page is built from the source of the client library, with the page's own copy of what both depend on. */
export const resolve = {
  alias: { '@meridian/client': fileURLToPath(new URL('../clients/typescript/src', import.meta.url)) },
  dedupe: ['@hpke/core', 'livekit-client'],
}

// The page is embedded in the node's binary and can be served under any path, so all URLs in the output are relative. Nothing is
// inlined, so that a Content-Security-Policy without 'unsafe-inline' is possible.
export default defineConfig({
  base: './',
  plugins: [react(), mediapipe],
  resolve,
  build: {
    target: 'es2022',
    assetsInlineLimit: 0,
    chunkSizeWarningLimit: 900,
    reportCompressedSize: true,
    rolldownOptions: {
      input: ['index.html', 'console.html', 'src/worker/sw.ts'],
      output: { entryFileNames: ({ name }) => (name === 'sw' ? 'sw.js' : 'assets/[name]-[hash].js') }, // a service worker's place is its scope
    },
  },
  server: {
    fs: { allow: ['.', '../clients/typescript/src'] },
    proxy: { '/v1': { target: process.env.MERIDIAN_NODE ?? 'http://127.0.0.1:7880', ws: true } },
  },
})
