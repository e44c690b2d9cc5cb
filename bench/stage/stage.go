package stage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// patience is the maximum time for a program to become ready.
const patience = 2 * time.Minute

// Stage is a network with programs in its hosts. It is safe for concurrent use.
type Stage struct {
	Net *wan.Net
	// OwnSessions makes each program a session. Linux shares the processors between sessions first (sched(7), "The autogroup feature"), and a
	// browser is always one: otherwise all servers and the network together get the share of one browser. Set it before the first Start.
	OwnSessions bool

	ctx  context.Context // ends all programs
	end  context.CancelFunc
	dir  string // temporary files of the programs
	nice int
	wg   sync.WaitGroup // running programs
}

// Up creates the network. nice is the scheduling priority of all programs, -20 (first) to 19. The error names what is missing on
// this machine (wan.Available); in that case nothing is left behind. Programs end with ctx, but Close must be called in any case.
func Up(ctx context.Context, t wan.Topology, nice int) (*Stage, error) {
	network, err := wan.Up(t)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "meridian-stage-")
	if err != nil {
		return nil, errors.Join(err, network.Close())
	}
	s := &Stage{Net: network, dir: dir, nice: nice}
	s.ctx, s.end = context.WithCancel(ctx)
	return s, nil
}

// TwoRegions returns a stage with OwnSessions, whose regions have an RTT of 80 ms. The people's host has one of 20 ms to both.
func TwoRegions(ctx context.Context, home, away, people string) (*Stage, error) {
	s, err := Up(ctx, wan.Topology{
		Hosts: []string{home, away, people}, Default: testnet.Link{Delay: 10 * time.Millisecond},
		Links: []wan.Pair{wan.Both(home, away, testnet.Link{Delay: 40 * time.Millisecond})},
	}, 0)
	if err == nil {
		s.OwnSessions = true
	}
	return s, err
}

// Close kills all programs and removes the hosts and the temporary files.
func (s *Stage) Close() error {
	s.end()
	err := s.Net.Close()
	s.wg.Wait()
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Server is a program that answers HTTP.
type Server struct {
	Name    string
	Command []string
	Port    int    // for HTTP and WebSocket
	Ready   string // path that returns 200 when the server is ready
}

// Serve starts a server in a host and waits until it is ready.
func (s *Stage) Serve(host string, server Server) error {
	p, err := s.Start(host, server.Name, server.Command, func([]byte) {})
	if err != nil {
		return err
	}
	return s.Until(p, s.Answers(host, server.Port, server.Ready))
}

// Answers returns a function that reports whether a path on the host's own address returns 200.
func (s *Stage) Answers(host string, port int, path string) func() bool {
	h := s.Net.Host(host)
	url := fmt.Sprintf("http://%s:%d%s", h.Addr(), port, path)
	client := &http.Client{Transport: &http.Transport{DialContext: h.DialContext, DisableKeepAlives: true}, Timeout: 2 * time.Second}
	return func() bool {
		res, err := apiclient.Client{HTTP: client}.Do(s.ctx, http.MethodGet, url, nil)
		return err == nil && res.Status == http.StatusOK
	}
}

// Until waits for a program to be ready. The error is that of the context, or contains the program's last output.
func (s *Stage) Until(p *Program, ready func() bool) error {
	return p.child.AwaitReady(s.ctx, patience, func(context.Context) error {
		if !ready() {
			return errors.New("timed out")
		}
		return nil
	})
}

// Wait waits for the given time. It returns early, with an error, if the context or one of the programs ends.
func (s *Stage) Wait(d time.Duration, programs ...*Program) error {
	for end := time.Now().Add(d); ; {
		for _, p := range programs {
			if err := p.child.Exited(); err != nil {
				return errors.Join(s.ctx.Err(), err)
			}
		}
		left := time.Until(end)
		if left <= 0 {
			return nil
		}
		select {
		case <-s.ctx.Done():
			return s.ctx.Err()
		case <-time.After(min(left, 50*time.Millisecond)):
		}
	}
}
