package config

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
)

// This file has the CA that a single node makes for itself. Its root key is stored nowhere, so it admits no other node.
// A CA that the operator keeps replaces it.

// loneCAName tells such a CA from those of release 0.4, which had a root key and may have admitted others.
const loneCAName = "Meridian single node"

// ownCALife is the validity of the CA of mesh.create_ca and of its issuer. It equals the default of 'meridian ca init'.
const ownCALife = 3650 * cli.Day

// ownIssuer returns the file of the issuer that mesh.create_ca makes.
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

// CreateCA writes the issuer of a new CA, if the node needs one. The folder appears whole or not at all. With
// mesh.issuer it removes what the node has of such a CA, so that the node certifies itself anew.
func (f *File) CreateCA(m *node.MeshConfig, log *slog.Logger) error {
	if f.Mesh.Issuer != "" {
		return f.dropLoneCA(m, log)
	}
	if needed, err := f.needsCA(); !needed {
		return err
	}
	_, text, err := newCA(loneCAName)
	if err != nil {
		return err
	}
	draft, err := os.MkdirTemp(f.DataDir, ".mesh-ca-")
	if err != nil {
		return fmt.Errorf("mesh.create_ca: %w", err)
	}
	defer func() { _ = os.RemoveAll(draft) }()
	dir, name := filepath.Split(ownIssuer(f.DataDir))
	if err = cli.WriteNew(filepath.Join(draft, name), text, 0o600); err == nil {
		err = os.Rename(draft, filepath.Clean(dir))
	}
	if err != nil {
		return fmt.Errorf("mesh.create_ca: %w", err)
	}
	log.Info("created the mesh's CA", "dir", filepath.Clean(dir))
	return nil
}

func (f *File) dropLoneCA(m *node.MeshConfig, log *slog.Logger) error {
	trusted, _ := os.ReadFile(m.CAFile) // The start reports the errors of both files.
	text, _ := userinput.ReadFile(m.IssuerFile)
	issuer, err := meshnet.ParseIssuer(text)
	if err != nil || !isLoneCA(trusted) || isLoneCA(issuer.Roots()) {
		return nil //nolint:nilerr // see above
	}
	log.Info("replacing this node's own CA with that of mesh.issuer")
	// The CA's certificate goes last, so that the next start finishes after a failure.
	names := []string{m.CertFile, m.CAFile}
	own, _ := os.ReadFile(ownIssuer(f.DataDir))
	if former, err := meshnet.ParseIssuer(own); err == nil && isLoneCA(former.Roots()) { // unless it was overwritten
		names = slices.Insert(names, 0, ownIssuer(f.DataDir))
	}
	for _, name := range names {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("mesh.issuer: %w", err)
		}
	}
	return nil
}

// isLoneCA reports whether some certificates are only that of a single node's CA.
func isLoneCA(certs []byte) bool {
	block, rest := pem.Decode(certs)
	if block == nil || len(bytes.TrimSpace(rest)) > 0 {
		return false
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	return err == nil && cert.Subject.CommonName == loneCAName
}

// NewCA creates the CA of a new mesh, and the file of an issuer that lasts as long.
func NewCA() (ca *meshnet.CA, issuerPEM []byte, err error) { return newCA("Meridian mesh") }

func newCA(name string) (ca *meshnet.CA, issuerPEM []byte, err error) {
	if ca, err = meshnet.NewCA(name, ownCALife); err != nil {
		return nil, nil, err
	}
	issuerPEM, err = NewIssuer(ca)
	return ca, issuerPEM, err
}

// NewIssuer returns the file of a new issuer that lasts as long as a CA of NewCA.
func NewIssuer(ca *meshnet.CA) ([]byte, error) {
	issuer, err := ca.NewIssuer("Meridian issuer", ownCALife)
	if err != nil {
		return nil, err
	}
	return issuer.PEM()
}
