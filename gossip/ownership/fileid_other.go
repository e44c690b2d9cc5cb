//go:build !linux && !darwin

package ownership

// fileID cannot tell a file from its copies on this system.
func fileID(string) string { return unknownFile }
