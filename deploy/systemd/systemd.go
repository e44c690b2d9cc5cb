// Package systemd has the files that 'meridian init --systemd' installs where no package has.
package systemd

import _ "embed"

// The files.
var (
	//go:embed meridian.service
	Unit []byte
	//go:embed meridian.sysusers.conf
	Sysusers []byte
	//go:embed meridian.sysctl.conf
	Sysctl []byte
)
