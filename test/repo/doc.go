// Package repo tests the repository's shape: the direction of imports, the places of large dependencies, the links of
// the docs, and the wire formats against the last release.
package repo
