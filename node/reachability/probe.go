package reachability

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/internal/meshpb/knockpb"
)

// resendAfter is the time to wait for the response to a UDP packet before it is repeated.
const resendAfter = 700 * time.Millisecond

// probe is a request to test addresses.
type probe struct {
	token    Token
	url      *url.URL // nil: not tested
	udp, tcp []netip.AddrPort
	dialer   func(ctx context.Context, network, address string) (net.Conn, error) // nil: a net.Dialer
}

func (p probe) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.dialer != nil {
		return p.dialer(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// run tests all addresses concurrently.
func (p probe) run(ctx context.Context) *knockpb.Response {
	res := &knockpb.Response{Url: new(knockpb.Finding)}
	var wg sync.WaitGroup
	if p.url != nil {
		wg.Go(func() { res.Url = p.tryURL(ctx) })
	}
	each := func(list []netip.AddrPort, try func(context.Context, netip.AddrPort) knockpb.State) []*knockpb.Finding {
		out := make([]*knockpb.Finding, len(list))
		for i, a := range list {
			wg.Go(func() { out[i] = &knockpb.Finding{State: try(ctx, a)} })
		}
		return out
	}
	res.Udp, res.Tcp = each(p.udp, p.tryUDP), each(p.tcp, p.tryTCP)
	wg.Wait()
	return res
}

// tryURL tests whether the URL leads to a node of this mesh.
func (p probe) tryURL(ctx context.Context) *knockpb.Finding {
	var mu sync.Mutex // the addresses of a name are dialled concurrently
	out := new(knockpb.Finding)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := p.dial(ctx, network, address)
		var failed *net.OpError
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			out.Address = c.RemoteAddr().String()
		} else if errors.As(err, &failed) && failed.Addr != nil {
			out.Address = failed.Addr.String()
		}
		return c, err
	}
	client := http.Client{
		Transport: &http.Transport{
			DialContext: dial, DisableKeepAlives: true,
			// The certificate is not verified: the token identifies the node, and private authorities are valid too.
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // see above; nothing secret is sent
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url.JoinPath(Path, hex.EncodeToString(p.token[:])).String(), nil)
	if err != nil {
		return out
	}
	res, err := client.Do(req)
	state := knockpb.State_STATE_OPEN
	if err != nil {
		state = errorState(err)
	} else {
		_ = res.Body.Close()
		// 421 comes from another node of the mesh. It counts as well, because a name may resolve to several nodes.
		if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusMisdirectedRequest {
			state = knockpb.State_STATE_ELSEWHERE
		}
	}
	mu.Lock()
	defer mu.Unlock()
	return &knockpb.Finding{State: state, Address: out.Address}
}

// errorState converts an error to the state of the address.
func errorState(err error) knockpb.State {
	var name *net.DNSError
	var alert tls.AlertError
	var network net.Error
	switch {
	case errors.As(err, &name) && name.IsNotFound:
		return knockpb.State_STATE_UNNAMED
	case errors.As(err, &name), // this node cannot resolve names
		errors.As(err, &alert),                                                                                           // the node has no certificate yet
		errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT): // this node has no IPv6
		return knockpb.State_STATE_UNSPECIFIED
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EHOSTUNREACH):
		return knockpb.State_STATE_REFUSED
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), errors.As(err, &network) && network.Timeout():
		return knockpb.State_STATE_SILENT
	}
	return knockpb.State_STATE_ELSEWHERE
}

// tryTCP only tests whether the port accepts connections. The other tests identify the node.
func (p probe) tryTCP(ctx context.Context, to netip.AddrPort) knockpb.State {
	c, err := p.dial(ctx, "tcp", to.String())
	if err != nil {
		return errorState(err)
	}
	_ = c.Close()
	return knockpb.State_STATE_OPEN
}

// A STUN message without attributes (RFC 8489 §5):
//
//	+---------+------------+-----------------------+------------------------+
//	| type (2)| length 0(2)| cookie 0x2112a442 (4) | transaction: token (12)|
//	+---------+------------+-----------------------+------------------------+
const (
	stunHeader  = 20
	stunCookie  = 0x2112a442
	stunRequest = 0x0001
	stunSuccess = 0x0101
)

// Answer answers the binding requests of tests in progress, until pc is closed. It is for a port without another service.
func Answer(pc net.PacketConn, awaits func(Token) bool) {
	b := make([]byte, 1500)
	for {
		n, from, err := pc.ReadFrom(b)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil || n < stunHeader || binary.BigEndian.Uint16(b) != stunRequest || !awaits(Token(b[8:stunHeader])):
			continue
		}
		binary.BigEndian.PutUint16(b, stunSuccess)
		binary.BigEndian.PutUint16(b[2:], 0)
		_, _ = pc.WriteTo(b[:stunHeader], from)
	}
}

// tryUDP sends binding requests until one is answered.
func (p probe) tryUDP(ctx context.Context, to netip.AddrPort) knockpb.State {
	c, err := p.dial(ctx, "udp", to.String())
	if err != nil {
		return errorState(err)
	}
	defer func() { _ = c.Close() }()
	request := make([]byte, stunHeader)
	binary.BigEndian.PutUint16(request, stunRequest)
	binary.BigEndian.PutUint32(request[4:], stunCookie)
	copy(request[8:], p.token[:])
	end, _ := ctx.Deadline()
	answer := make([]byte, 256)
	for {
		if _, err := c.Write(request); err != nil {
			return errorState(err)
		}
		next := time.Now().Add(resendAfter)
		if end.Before(next) {
			next = end
		}
		_ = c.SetReadDeadline(next)
		n, err := c.Read(answer)
		switch {
		case err == nil && n >= stunHeader && binary.BigEndian.Uint16(answer) == stunSuccess && bytes.Equal(answer[8:stunHeader], p.token[:]):
			return knockpb.State_STATE_OPEN
		case err == nil:
			return knockpb.State_STATE_ELSEWHERE
		case !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(end):
			return errorState(err)
		}
	}
}
