package pki

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Intervals between attempts to join.
const (
	minRetry = time.Second
	maxRetry = time.Minute
)

// ErrOtherNode means that the certificate in the node's files has another node's name.
var ErrOtherNode = errors.New("the files belong to another node")

// Obtain makes sure that the node has a certificate, before there is a network: the one in its files, else one signed by its own
// issuer unless it is revoked, else one requested from the mesh with its join token. If waiting can help, it retries at growing intervals until ctx
// ends, reading the token again each time. Its error says what is wrong and what to do.
func Obtain(ctx context.Context, cfg Config, log *slog.Logger) error {
	err := cfg.Usable()
	if err == nil {
		return nil
	}
	issuer, issuerErr := cfg.readIssuer()
	switch {
	case issuerErr != nil:
		return issuerErr
	case issuer != nil && (errors.Is(err, ErrOtherNode) || !cfg.revokedByName()):
		return cfg.certifySelf(issuer, log)
	case cfg.TokenFile == "" && errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("this node has no certificate (%w): create a token with 'meridian ca token' and name its file in mesh.join_token_file", err)
	case cfg.TokenFile == "":
		return fmt.Errorf("%w: to get a new certificate create a token with 'meridian ca token' and name its file in mesh.join_token_file", err)
	}
	log.Info("joining the mesh", "node", cfg.Node, "reason", err.Error())
	failure := "this node cannot join the mesh"
	if errors.Is(err, ErrOtherNode) {
		failure = err.Error() + ": correct node.id or data_dir\nunder the new name, " + failure
	}
	var logged logonce.Latest
	backoff := wait.Backoff{Min: minRetry, Max: maxRetry, Jitter: true}
	for {
		err := cfg.join(ctx, log)
		if err == nil {
			log.Info("joined the mesh", "node", cfg.Node)
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("joining was stopped: %w", err)
		}
		if !errors.Is(err, errTemporary) {
			return fmt.Errorf("%s: %w", failure, err)
		}
		if logged.IsNew(err) {
			log.Warn("could not join the mesh yet, retrying", "err", err)
		}
		backoff.Wait(ctx)
	}
}

// Usable returns an error if the node cannot start with the certificate in its files.
func (c *Config) Usable() error {
	id, err := meshnet.LoadIdentity(c.CAFile, c.CertFile, c.KeyFile)
	if err != nil {
		return err
	}
	if id.NodeID() != c.Node {
		return fmt.Errorf("%w: %s is the certificate of node %q, but node.id is %q", ErrOtherNode, c.CertFile, id.NodeID(), c.Node)
	}
	if region := id.Region(); region != "" && region != c.Region {
		return fmt.Errorf("%s is a certificate for the region %q, but node.region is %q", c.CertFile, region, c.Region)
	}
	r, _ := c.readRevoked(id) // The manager reports an error while the node runs; other nodes have the list.
	return id.WithRevocations(r.list).Revoked()
}

// revokedByName reports whether the node's own files say that it is revoked. Its issuer must not undo that. A signature
// would add nothing: whoever can write the list can also delete it.
func (c *Config) revokedByName() bool {
	latest, _ := userinput.ReadFile(c.RevokedFile)
	kept, _ := userinput.ReadFile(c.keptFile())
	cert, _ := userinput.ReadFile(c.CertFile)
	for text := range strings.FieldsSeq(string(latest) + "\n" + string(kept)) {
		var list meshnet.Revocations
		if meshnet.ReadStatement(revokedKind, text, &list) == nil && list.RevokesNode(cert) {
			return true
		}
	}
	return false
}

// certifySelf signs the certificate with this node's own issuer.
func (c *Config) certifySelf(issuer *meshnet.Issuer, log *slog.Logger) error {
	key, csr, err := c.request()
	if err != nil {
		return err
	}
	chain, err := issuer.Sign(c.Node, "", csr, c.Lifetime)
	if err != nil {
		return err
	}
	if err := c.accept(chain, issuer.Roots(), key); err != nil {
		return err
	}
	log.Info("certified by this node's own issuer", "node", c.Node)
	return nil
}

// accept validates a new certificate and writes it, along with the mesh CAs if the node does not have them.
func (c *Config) accept(chain, cas, key []byte) error {
	have, err := userinput.ReadFile(c.CAFile)
	if err == nil {
		_, err = meshnet.NewIdentity(have, chain, key)
	}
	if err != nil {
		if _, err := meshnet.NewIdentity(cas, chain, key); err != nil {
			return fmt.Errorf("received certificate: %w", err)
		}
		if err := disk.Replace(c.CAFile, cas, 0o644); err != nil {
			return fmt.Errorf("mesh.ca: %w: the node must be able to write this file when it joins", err)
		}
	}
	if err := disk.Replace(c.CertFile, chain, 0o644); err != nil {
		return fmt.Errorf("mesh.cert: %w: the node must be able to write this file", err)
	}
	return nil
}
