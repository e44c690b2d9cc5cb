package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
)

// PKI returns the configuration for the node's certificate. Call pki.Obtain with it before New.
func (c *Config) PKI() pki.Config {
	ac := pki.DefaultConfig()
	ac.Node, ac.Region, ac.Seeds = c.ID, c.Region, c.Mesh.Seeds
	ac.CAFile, ac.CertFile, ac.KeyFile = c.Mesh.CAFile, c.Mesh.CertFile, c.Mesh.KeyFile
	ac.TokenFile, ac.IssuerFile = c.Mesh.JoinTokenFile, c.Mesh.IssuerFile
	ac.RevokedFile = filepath.Join(c.DataDir, "revoked")
	if c.Checks.Identity > 0 {
		ac.Interval = c.Checks.Identity
	}
	return ac
}

// spendToken counts one use of a join token in Raft, so that all nodes share the count.
func spendToken(ctx context.Context, group *raft.Ownership, use pki.Use) error {
	err := group.Spend(ctx, raft.TokenUse{
		Token: use.Token.ID, Uses: use.Token.Uses, Expires: use.Token.Expires, Spender: use.Spender, Now: time.Now().Unix(),
	})
	if errors.Is(err, raft.ErrTokenSpent) {
		return pki.ErrSpent
	}
	return err
}
