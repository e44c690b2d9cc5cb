package reachability

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/knockpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	service         = "reachability"
	maxMessageBytes = 4 << 10
	maxURLBytes     = 512
	maxAddresses    = 8 // of each kind
	maxProbes       = 8 // requests of one node that are handled at a time
	probeTimeout    = 3 * time.Second
	knockTimeout    = 2*resendAfter + resendAfter/2
	requestTimeout  = probeTimeout + 2*time.Second // plus two round trips across an ocean
)

// Path is the prefix of the paths that ServeHTTP serves.
const Path = "/v1/knock/"

// Token identifies a test. It is also the transaction ID of a STUN message, which has 96 bits.
type Token = [12]byte

// Addresses are the addresses at which clients connect to a node.
type Addresses struct {
	URL      string // http://… or https://…; empty: not tested
	UDP, TCP []netip.AddrPort
}

// Finding is the result for one address.
type Finding struct {
	State   knockpb.State
	Address string // the IP address and port that the URL led to; may be empty
}

// Findings holds the results in the order of Addresses.
type Findings struct {
	URL      Finding
	UDP, TCP []Finding
}

// Checker tests the addresses of other nodes, and requests tests of its own. It is safe for concurrent use.
type Checker struct {
	// Dial connects to the addresses under test. Set it before the network runs. Nil: a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	test *cluster.Method[knockpb.Request, knockpb.Response]
	log  *slog.Logger

	mu       sync.Mutex
	active   map[Token]struct{}      // guarded by mu; tokens of the tests in progress
	arrivals map[Token]chan struct{} // guarded by mu; signalled when one of these tokens arrives
}

// NewChecker returns a Checker. It tests for other nodes as soon as the network runs.
func NewChecker(nodes *cluster.Cluster, log *slog.Logger) *Checker {
	c := &Checker{log: log, active: map[Token]struct{}{}, arrivals: map[Token]chan struct{}{}}
	limits := cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: maxProbes}
	c.test = cluster.NewMethod(nodes.Service(service, limits), "test", requestTimeout, c.serve)
	return c
}

// Awaits reports whether a test with this token is in progress.
func (c *Checker) Awaits(t Token) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.active[t]
	wait.Wake(c.arrivals[t])
	return ok
}

// Expect begins a test, which lasts until done is called. arrived is signalled when a request with the token has reached this node.
func (c *Checker) Expect() (t Token, arrived <-chan struct{}, done func()) {
	_, _ = rand.Read(t[:]) // never fails
	signal := make(chan struct{}, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.active[t], c.arrivals[t] = struct{}{}, signal
	return t, signal, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.active, t)
		delete(c.arrivals, t)
	}
}

// Knock sends a token to a media port, up to three times, until that answers.
func (c *Checker) Knock(ctx context.Context, to netip.AddrPort, t Token) {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	probe{token: t, dialer: c.Dial}.tryUDP(ctx, to)
}

// ServeHTTP answers GET Path/TOKEN with 200 if a test with this token is in progress, else with 421: the test is for another node.
func (c *Checker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var t Token
	if b, err := hex.DecodeString(r.URL.Path[min(len(Path), len(r.URL.Path)):]); err == nil && len(b) == len(t) && c.Awaits(Token(b)) {
		w.WriteHeader(http.StatusOK)
		return
	}
	httpapi.TextLine.Write(w, httpapi.New(http.StatusMisdirectedRequest, "no test with this token is in progress", ""))
}

// Ask requests peer to test the addresses, at most the first eight of each kind. Errors are those of package cluster.
func (c *Checker) Ask(ctx context.Context, peer mesh.NodeID, d Addresses) (Findings, error) {
	t, _, done := c.Expect()
	defer done()
	req := &knockpb.Request{Token: t[:], Url: d.URL, Udp: addressStrings(d.UDP), Tcp: addressStrings(d.TCP)}
	res, err := c.test.Call(ctx, peer, req)
	if err != nil {
		return Findings{}, fmt.Errorf("reachability: %w", err)
	}
	if len(res.GetUdp()) != len(req.GetUdp()) || len(res.GetTcp()) != len(req.GetTcp()) {
		return Findings{}, fmt.Errorf("reachability: %s sent findings for other addresses", peer)
	}
	return Findings{URL: finding(res.GetUrl()), UDP: findings(res.GetUdp()), TCP: findings(res.GetTcp())}, nil
}

func addressStrings(list []netip.AddrPort) (out []string) {
	for _, a := range list[:min(len(list), maxAddresses)] {
		out = append(out, a.String())
	}
	return out
}

func finding(w *knockpb.Finding) Finding {
	address, state := w.GetAddress(), w.GetState()
	if _, known := knockpb.State_name[int32(state)]; !known {
		state = knockpb.State_STATE_UNSPECIFIED
	}
	return Finding{State: state, Address: address[:min(len(address), maxURLBytes)]}
}

func findings(list []*knockpb.Finding) (out []Finding) {
	for _, w := range list {
		out = append(out, finding(w))
	}
	return out
}

// serve handles the request of another node to test its addresses.
func (c *Checker) serve(ctx context.Context, peer mesh.NodeID, req *knockpb.Request) (*knockpb.Response, error) {
	v, err := parse(req)
	if err != nil {
		c.log.Debug("invalid request to test a node's addresses", "node", peer, "err", err)
		return nil, fmt.Errorf("%w: %w", cluster.ErrInvalid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	v.dialer = c.Dial
	return v.run(ctx), nil
}

// parse validates a request.
func parse(req *knockpb.Request) (v probe, err error) {
	if len(req.GetToken()) != len(v.token) {
		return v, fmt.Errorf("reachability: token with %d bytes", len(req.GetToken()))
	}
	v.token = Token(req.GetToken())
	if req.GetUrl() != "" {
		u, err := url.Parse(req.GetUrl())
		if err != nil || len(req.GetUrl()) > maxURLBytes || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
			return v, errors.New("reachability: URL that clients cannot use")
		}
		v.url = u
	}
	if v.udp, err = parseAddresses(req.GetUdp()); err != nil {
		return v, err
	}
	v.tcp, err = parseAddresses(req.GetTcp())
	return v, err
}

func parseAddresses(list []string) (out []netip.AddrPort, err error) {
	if len(list) > maxAddresses {
		return nil, fmt.Errorf("reachability: %d addresses, at most %d", len(list), maxAddresses)
	}
	for _, text := range list {
		a, err := netip.ParseAddrPort(text)
		if err != nil || a.Port() == 0 || a.Addr().IsUnspecified() || a.Addr().IsMulticast() {
			return nil, errors.New("reachability: address that clients cannot use")
		}
		out = append(out, a)
	}
	return out, nil
}
