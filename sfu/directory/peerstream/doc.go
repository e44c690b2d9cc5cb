// Package peerstream has reconnecting streams for the frames of a directory.
//
// Deprecated: the directory uses the feeds of the cluster. This package remains for programs that import it.
package peerstream
