//go:build !linux

package trunk

import (
	"os/exec"
	"time"
)

func sleepUntil(t int64) {
	if c, err := newClock(); err == nil {
		time.Sleep(c.until(t))
	}
}

func startOn(cmd *exec.Cmd, _ int) error { return cmd.Start() }
