package pki

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// identityFiles holds the contents of the identity files.
type identityFiles struct{ ca, cert, key string }

func (c *Config) readIdentityFiles() (p identityFiles, err error) {
	for _, f := range []struct {
		name string
		into *string
	}{{c.CAFile, &p.ca}, {c.CertFile, &p.cert}, {c.KeyFile, &p.key}} {
		b, err := userinput.ReadFile(f.name)
		if err != nil {
			return p, err
		}
		*f.into = string(b)
	}
	return p, nil
}

// readIssuer returns nil if no issuer is configured.
func (c *Config) readIssuer() (*meshnet.Issuer, error) {
	if c.IssuerFile == "" {
		return nil, nil // a missing issuer is not an error
	}
	b, err := userinput.ReadFile(c.IssuerFile)
	if err != nil {
		return nil, fmt.Errorf("mesh.issuer: %w", err)
	}
	i, err := meshnet.ParseIssuer(b)
	if err != nil {
		return nil, fmt.Errorf("mesh.issuer: %s: %w", c.IssuerFile, err)
	}
	return i, nil
}

// readKey returns the node's key, creating it if there is none.
func (c *Config) readKey() ([]byte, error) {
	b, err := userinput.ReadFile(c.KeyFile)
	if !errors.Is(err, fs.ErrNotExist) {
		return b, err
	}
	if b, err = meshnet.NewKey(); err != nil {
		return nil, err
	}
	return b, disk.Replace(c.KeyFile, b, 0o600)
}

// request returns the node's key, and a request for a certificate of it.
func (c *Config) request() (key, csr []byte, err error) {
	if key, err = c.readKey(); err != nil {
		return nil, nil, fmt.Errorf("mesh.key: %w", err)
	}
	if csr, err = meshnet.NewRequest(key); err != nil {
		return nil, nil, fmt.Errorf("mesh.key: %s: %w", c.KeyFile, err)
	}
	return key, csr, nil
}
