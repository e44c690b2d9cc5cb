//go:build !linux

package netns

import (
	"errors"
	"os/exec"
)

var errPlatform = errors.New("netns: network namespaces need Linux")

// Available returns nil if New can work, otherwise what is missing.
func Available() error { return errPlatform }

// Apart calls f on this goroutine while its thread is in a new unnamed namespace, which disappears afterwards.
func Apart(func() error) error { return errPlatform }

func inside(string, func() error) error { return errPlatform }
func ownGroup(*exec.Cmd)                {}
