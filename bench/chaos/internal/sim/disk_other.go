//go:build !linux

package sim

import "errors"

var errNoDisks = errors.New("the fault " + string(FullDisk) + " needs Linux")

func mountDisk(string) error   { return errNoDisks }
func unmountDisk(string) error { return errNoDisks }
func fillDisk(string) error    { return errNoDisks }
func freeDisk(string) error    { return errNoDisks }
