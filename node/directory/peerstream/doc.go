// Package peerstream has the streams on which directories of release d655461 exchange their frames.
//
// Deprecated: the directory uses the feeds of the cluster. This package is deleted together with the support for that release.
package peerstream
