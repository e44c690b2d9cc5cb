//go:build !unix

package compose

import "os"

func tryLock(*os.File) bool { return true }
