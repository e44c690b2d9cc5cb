//go:build !unix

package testneed

// lock does nothing on this system, so processes that start together each link the program.
func lock(string) (unlock func(), err error) { return func() {}, nil }
