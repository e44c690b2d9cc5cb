//go:build !linux && !darwin

package disk

import "os"

// TryLock reports false: locks are not known on this system.
func TryLock(*os.File) bool { return false }
