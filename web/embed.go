package web

import (
	"embed"
	"io/fs"
)

// files is the built page, written by `make web`. It is committed, so that 'go install' and builds without Node.js have it.
//
//go:embed dist
var files embed.FS

// FS returns the page, rooted at the folder of index.html. Safe for concurrent use.
func FS() fs.FS {
	root, err := fs.Sub(files, "dist")
	if err != nil { // Sub fails only for an invalid path, and this one is constant
		panic("web: " + err.Error())
	}
	return root
}
