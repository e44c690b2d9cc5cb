package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/auth"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// minSealKey is the number of characters of the shortest seal key.
const minSealKey = 32

// ProjectsConfig configures how the secrets of projects are kept. It is the same on all nodes.
type ProjectsConfig struct {
	// SealKey seals the projects in Raft, on disk and in backups. It is random text of at least 32 characters. Empty: there is only the default project.
	SealKey string
	// OldSealKey also opens them, while the key is being replaced. Optional.
	OldSealKey string
}

func (c *ProjectsConfig) validate() error {
	var errs []error
	for _, f := range []struct{ key, value string }{{"seal_key", c.SealKey}, {"old_seal_key", c.OldSealKey}} {
		if f.value != "" && len(f.value) < minSealKey {
			errs = append(errs, fmt.Errorf("projects.%s: has %d characters, but needs at least %d: 'openssl rand -hex 32' creates one", f.key, len(f.value), minSealKey))
		}
	}
	if c.SealKey == "" && c.OldSealKey != "" {
		errs = append(errs, errors.New("projects.old_seal_key: it only opens projects: set projects.seal_key too"))
	}
	return errors.Join(errs...)
}

// checkSettings asks the parts that will use a project's settings for their problems.
func (c *Config) checkSettings(s *project.Settings) error {
	errs := []error{push.Check(s.Push), auth.CheckOIDC(s.OIDC), account.CheckSite("settings.passkeys", account.Users, s.Passkeys)}
	fail := func(field string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("settings.%s: %w", field, err))
		}
	}
	for i, w := range s.Webhooks {
		fail(fmt.Sprintf("webhooks[%d].url", i), Webhook{URL: w.URL}.Check())
	}
	if err := description.Enabled(s.Codecs).Validate(); err != nil {
		fail("codecs", err)
	} else if len(c.Media.Codecs) > 0 {
		for _, mime := range s.Codecs {
			if !slices.ContainsFunc(c.Media.Codecs, func(allowed string) bool { return strings.EqualFold(allowed, mime) }) {
				fail("codecs", fmt.Errorf("%s is not among the nodes' rooms.enabled_codecs: %s", mime, strings.Join(c.Media.Codecs, ", ")))
			}
		}
	}
	if own := c.Auth.OIDC; s.OIDC.Issuer != "" && s.OIDC.Issuer == own.Issuer && s.OIDC.ClientID == own.ClientID {
		fail("oidc", errors.New("the default project has this issuer and client: register another client with the provider"))
	}
	if own := c.Console.OIDC; s.OIDC.Issuer != "" && s.OIDC.Issuer == own.Issuer && s.OIDC.ClientID == own.ClientID {
		fail("oidc", errors.New("the console has this issuer and client: register another client with the provider"))
	}
	return errors.Join(errs...)
}

// purge deletes what one part of this node has of a project. It is called on every node, until it has succeeded three times, and again after each start.
type purge struct {
	part string // names the part to the operator
	run  func(context.Context, mesh.Project) error
}

// purgeList has the purges of all parts.
type purgeList []purge

// add appends a purge. Purges run in that order.
func (l *purgeList) add(part string, run func(context.Context, mesh.Project) error) {
	*l = append(*l, purge{part, run})
}

// run runs all purges. One that fails does not hold up the others.
func (l *purgeList) run(ctx context.Context, id mesh.Project) error {
	var errs []error
	for _, p := range *l {
		if err := p.run(ctx, id); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", p.part, err))
		}
	}
	return errors.Join(errs...)
}
