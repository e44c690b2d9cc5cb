package disk

import (
	"errors"
	"os"
)

// SyncDir makes the names in a directory survive a power failure.
func SyncDir(dir string) error {
	d, err := os.Open(dir) // #nosec G304 -- It is not read.
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
