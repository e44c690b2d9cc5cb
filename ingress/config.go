package ingress

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Config configures a node's ingresses.
type Config struct {
	// RTMP, RTMPS and SRT are where encoders connect. Default: none, which is off.
	RTMP, RTMPS, SRT netip.AddrPort
	// Host is the name or address in the URLs for encoders. Default: that of the URL for clients.
	Host string
	// Networks are those beside the public ones from which other projects than the default one may pull. Default: none.
	Networks []netip.Prefix
	// MaxMbit ends an input that sends more, in Mbit/s. Default 50.
	MaxMbit int
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{MaxMbit: 50} }

// Validate returns all problems, each with its key.
func (c *Config) Validate() error {
	var errs []error
	if _, err := netip.ParseAddr(c.Host); err != nil && strings.ContainsAny(c.Host, ":/?#@ ") {
		errs = append(errs, fmt.Errorf("ingress.host: %q is not a host: write it as live.example.org, without a scheme or a port", c.Host))
	}
	if c.MaxMbit < 0 {
		errs = append(errs, fmt.Errorf("ingress.max_mbit: must be positive, not %d", c.MaxMbit))
	}
	return errors.Join(errs...)
}
