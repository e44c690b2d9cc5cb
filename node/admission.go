package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/admission"
	"github.com/meridian-sfu/meridian/gossip/ownership"
)

// Admission returns the configuration for the node's certificate. Call admission.Obtain with it before New.
func (c *Config) Admission() admission.Config {
	ac := admission.DefaultConfig()
	ac.Node, ac.Region, ac.Seeds = c.ID, c.Region, c.Mesh.Seeds
	ac.CAFile, ac.CertFile, ac.KeyFile = c.Mesh.CAFile, c.Mesh.CertFile, c.Mesh.KeyFile
	ac.TokenFile, ac.IssuerFile = c.Mesh.JoinTokenFile, c.Mesh.IssuerFile
	ac.RevokedFile = filepath.Join(c.DataDir, "revoked")
	if c.Checks.Identity > 0 {
		ac.Interval = c.Checks.Identity
	}
	return ac
}

// spendToken counts one use of a join token in the ownership group, so that all nodes share the count.
func spendToken(ctx context.Context, group *ownership.Ownership, use admission.Use) error {
	err := group.Spend(ctx, ownership.TokenUse{
		Token: use.Token.ID, Uses: use.Token.Uses, Expires: use.Token.Expires, Spender: use.Spender, Now: time.Now().Unix(),
	})
	if errors.Is(err, ownership.ErrTokenSpent) {
		return admission.ErrSpent
	}
	return err
}
