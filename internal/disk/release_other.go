//go:build !linux

package disk

import (
	"errors"
	"os"
)

// PunchHole returns errors.ErrUnsupported on this system.
func PunchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

// ReleaseMapped does nothing on this system.
func ReleaseMapped(uintptr, int64) {}
