package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DraftExt ends the name of a file that Replace has not finished. A crash may leave one behind.
const DraftExt = ".new"

// Replace writes a file, and makes its folder if that is missing. After a crash either the old or the new file exists in full.
func Replace(name string, data []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*"+DraftExt) // It has the mode 0600.
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if mode != 0o600 { // Some network file systems refuse any change of the mode.
		err = errors.Join(err, f.Chmod(mode))
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}
