//go:build !linux && !darwin

package raft

// fileID cannot tell a file from its copies on this system.
func fileID(string) string { return unknownFile }
