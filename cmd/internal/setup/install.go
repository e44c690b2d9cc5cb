package setup

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
)

// install adds the node to a draft, and checks that it can start and be reached. After an error the draft is gone.
func (m *machine) install(ctx context.Context, d *draft, credentials *pki.Credentials) (_ *node.Config, err error) {
	defer func() {
		if err = cmp.Or(ctx.Err(), err); err != nil {
			err = d.undo(err)
		}
	}()
	if err := m.writeNode(d, credentials); err != nil {
		return nil, err
	}
	c, err := config.Source{File: m.configFile(), Shared: m.restored}.Read()
	if err != nil {
		return nil, err
	}
	found := config.CheckFiles(&c.File, &c.Node)
	if found.CheckStart(ctx, c.Node); len(found.Errs) == 0 && !m.skipChecks {
		found.Errs = m.examine(ctx, c.Node)
	}
	if err := errors.Join(found.Errs...); err != nil {
		return nil, cli.UsageError("%w", err)
	}
	if m.systemd {
		if err := installUnit(ctx, d); err != nil {
			return nil, err
		}
	}
	if m.isService() {
		err = m.giveToService(d)
	}
	if err == nil && m.restores {
		err = m.fill(&c.Node)
	}
	return &c.Node, err
}

// examine lets the seeds test the node's ports.
func (m *machine) examine(ctx context.Context, cfg node.Config) (problems []error) {
	// Its name exists only once it has joined.
	cfg.HTTP.ClientURL = "wss://" + net.JoinHostPort(m.Address.String(), strconv.Itoa(int(cfg.HTTP.Listen.Port())))
	for _, f := range node.Examine(ctx, cfg) {
		if f.State == api.FindingProblem {
			problems = append(problems, errors.New(f.Text))
		}
	}
	return problems
}
