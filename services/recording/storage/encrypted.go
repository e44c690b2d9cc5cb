package storage

import "bytes"

// IsEncrypted reports whether a file that begins with these bytes, at least 16, was stored with a key.
func IsEncrypted(head []byte) bool { return bytes.HasPrefix(head, []byte(magic)) }
