package cli

import (
	"os"
)

// Version is the version of this binary. Package main sets it before any command runs.
var Version = "dev"

// Executable returns the path of this program, for commands that start it again.
func Executable() string {
	self, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return self
}
