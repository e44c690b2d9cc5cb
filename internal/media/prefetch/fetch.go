//go:build amd64 || arm64

package prefetch

// fetch prefetches each cache line of 64 bytes that one of n regions touches, after adding base to it.
//
//go:noescape
func fetch(regions *Region, n int, base uintptr)
