package config

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// This file has what a node makes by itself before it starts: the mesh's CA.

// ownCALife is the validity of the CA of mesh.create_ca and of its issuer. It equals the default of 'meridian ca init'.
const ownCALife = 3650 * cli.Day

// ownIssuer returns the file of the issuer that mesh.create_ca makes. The CA is in the same folder.
func ownIssuer(dataDir string) string { return filepath.Join(dataDir, "mesh-ca", "issuer.pem") }

// needsCA reports whether the node has to create the mesh's CA. A node that has seeds never does: it has lost its disk, and a new CA would part it
// from its mesh.
func (f *File) needsCA() (bool, error) {
	if !f.Mesh.CreateCA || f.Mesh.Issuer != "" {
		return false, nil
	}
	issuer := ownIssuer(f.DataDir)
	if _, err := os.Stat(issuer); !errors.Is(err, fs.ErrNotExist) {
		return false, nil // reading the issuer reports other errors
	}
	if len(f.Mesh.Seeds) > 0 || !f.Mesh.Bootstrap {
		return false, fmt.Errorf("mesh.create_ca: %s is missing, and only a node with mesh.bootstrap and without mesh.seeds creates a CA: "+
			"restore the folder, or turn this key off and set mesh.join_token_file", issuer)
	}
	return true, nil
}

// CreateCA writes a CA and an issuer, if the node needs them. The folder appears with all its files or not at all.
func (f *File) CreateCA(log *slog.Logger) error {
	if needed, err := f.needsCA(); !needed {
		return err
	}
	ca, text, err := NewCA()
	if err != nil {
		return err
	}
	draft, err := os.MkdirTemp(f.DataDir, ".mesh-ca-")
	if err != nil {
		return fmt.Errorf("mesh.create_ca: %w", err)
	}
	defer func() { _ = os.RemoveAll(draft) }()
	dir, name := filepath.Split(ownIssuer(f.DataDir))
	if err = errors.Join(ca.Save(draft), cli.WriteNew(filepath.Join(draft, name), text, 0o600)); err == nil {
		err = os.Rename(draft, filepath.Clean(dir))
	}
	if err != nil {
		return fmt.Errorf("mesh.create_ca: %w", err)
	}
	log.Info("created the mesh's CA", "dir", filepath.Clean(dir))
	return nil
}

// NewCA creates the CA of a new mesh, and the file of an issuer that lasts as long.
func NewCA() (ca *meshnet.CA, issuerPEM []byte, err error) {
	if ca, err = meshnet.NewCA("Meridian mesh", ownCALife); err != nil {
		return nil, nil, err
	}
	issuer, err := ca.NewIssuer("Meridian issuer", ownCALife)
	if err != nil {
		return nil, nil, err
	}
	issuerPEM, err = issuer.PEM()
	return ca, issuerPEM, err
}
