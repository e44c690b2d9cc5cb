// Package web holds the call page: a mobile-first video call in the browser, built with Vite and
// embedded in the binary.
//
//	browser ── GET / ─────────► index.html, assets/*   (this package)
//	        ── GET /v1/edges ─► ranked edges           (node/api)
//	        ── POST /v1/edge ─► server_url + token     (node/api)
//	        ── /v1/recordings ► start, stop, consent   (the connected node)
//	        ── GET /console ──► console.html, assets/* (this package), fed by /v1/mesh, /v1/sessions and /v1/projects
//	        ── WebSocket ─────► signalling of an edge  (sfu/signal)
//
// # Entry points
//
// [FS] returns the built page as a file system rooted at the folder of index.html. All URLs in it
// are relative, so it can be served under any path. Files under assets/ have a content hash in
// their name and can be cached for ever; index.html must be revalidated.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// The page is about 300 kB after compression, and background blur loads 3.6 MB more on request. It contains no inline script and loads
// nothing from another host but recordings, which any node may serve, so it works under
//
//	default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; connect-src * blob:; media-src * blob: mediastream:; style-src 'self'
//
// So the console's map uses Natural Earth's coastlines (world-atlas, d3-geo) instead of tiles from another server.
//
// The built page is committed in dist. `make web` builds it reproducibly, and `make test` fails if it is out of date.
//
// # References
//
// README.md in this folder: the sources, the browser suite and how to run them.
package web
