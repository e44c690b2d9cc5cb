package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/node/api"
)

func newDrainCommand() *cobra.Command {
	var flags nodeapi.Flags
	var within time.Duration
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Move a node's clients to other nodes, for maintenance or a rolling upgrade",
		Long: `The node accepts no new clients (/readyz returns 503; other nodes and their clients are notified) and asks its clients to reconnect to
other nodes, a few per second. It keeps running: stop it, or accept clients again with 'meridian undrain'. Stopping a node (SIGTERM) drains
it in the same way, within node.drain_deadline.

Select the node by its configuration, on its own machine, or by URL and admin token (http.admin_token).
The exit code is 1 if clients are left after --within.`,
		Example: `  meridian drain --config /etc/meridian/meridian.yaml
  MERIDIAN_ADMIN_TOKEN=… meridian drain --url https://fra1.example.org --within 5m`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := flags.AdminClient()
			if err != nil {
				return err
			}
			path := "/v1/drain"
			if cmd.Flags().Changed("within") {
				path += "?within=" + within.String()
			}
			status, err := requestDrain(cmd.Context(), client, http.MethodPost, path)
			if err != nil {
				return err
			}
			return watchDrain(cmd.Context(), cmd.OutOrStdout(), client, status)
		},
	}
	flags.Add(cmd, "URL of the node")
	flags.AddAdminToken(cmd)
	cli.DurationVar(cmd.Flags(), &within, "within", 0, "maximum time (default: node.drain_deadline of the node)")
	return cmd
}

func newUndrainCommand() *cobra.Command {
	var flags nodeapi.Flags
	cmd := &cobra.Command{
		Use:     "undrain",
		Short:   "Let a drained node accept clients again",
		Example: "  meridian undrain --config /etc/meridian/meridian.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := flags.AdminClient()
			if err != nil {
				return err
			}
			status, err := requestDrain(cmd.Context(), client, http.MethodDelete, "/v1/drain")
			if err == nil {
				cmd.Printf("%s accepts clients again\n", status.Node)
			}
			return err
		},
	}
	flags.Add(cmd, "URL of the node")
	flags.AddAdminToken(cmd)
	return cmd
}

// requestDrain sends a request to /v1/drain.
func requestDrain(ctx context.Context, c *nodeapi.Client, method, path string) (s api.DrainStatus, err error) {
	err = c.Do(ctx, method, path, nodeapi.Timeout, &s)
	return s, err
}

// watchDrain prints every change until the node is empty or the time is over.
func watchDrain(ctx context.Context, out io.Writer, client *nodeapi.Client, s api.DrainStatus) error {
	began := time.Now()
	_, _ = fmt.Fprintf(out, "%s is draining: %d clients, %d other nodes can accept them, until %s\n", s.Node, s.Participants, s.Refuges, s.Deadline.Local().Format(time.TimeOnly))
	if s.Warning != "" {
		_, _ = fmt.Fprintln(out, "warning: "+s.Warning)
	}
	if s.Refuges == 0 && s.Participants > 0 {
		_, _ = fmt.Fprintln(out, "no other node can accept clients: waiting for calls to end")
	}
	last := s
	for !s.Empty() {
		if !s.Draining {
			return fmt.Errorf("%s accepts clients again: the drain was stopped", s.Node)
		}
		if !time.Now().Before(s.Deadline) {
			return fmt.Errorf("%s still has %d clients and forwards %d to other nodes: allow more time with --within, or stop the node, and its clients reconnect elsewhere",
				s.Node, s.Participants, s.PassedOn)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is still draining: 'meridian undrain' ends that", s.Node)
		case <-time.After(500 * time.Millisecond):
		}
		next, err := requestDrain(ctx, client, http.MethodGet, "/v1/drain")
		if ctx.Err() != nil {
			continue
		}
		if err != nil {
			return err
		}
		if s = next; s.Participants != last.Participants || s.PassedOn != last.PassedOn {
			_, _ = fmt.Fprintf(out, "%5.1f s  %d left, %d asked to reconnect, %d forwarded to other nodes\n", time.Since(began).Seconds(), s.Participants, s.Asked, s.PassedOn)
			last = s
		}
	}
	_, _ = fmt.Fprintf(out, "%s is empty after %.1f s\n", s.Node, time.Since(began).Seconds())
	return nil
}
