package pki

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// errTemporary marks errors that may resolve by themselves.
var errTemporary = errors.New("temporary error")

// temporaryError marks an error with errTemporary.
type temporaryError struct{ error }

func (e temporaryError) Unwrap() error      { return e.error }
func (temporaryError) Is(target error) bool { return target == errTemporary }

func temporary(format string, args ...any) error { return temporaryError{fmt.Errorf(format, args...)} }

const (
	wireVersion = 2
	// severalListsVersion is the first in which an answer may have more than one list of revocations.
	severalListsVersion = 2

	exchangeTimeout = 20 * time.Second // one request and its answer, including forwarding within the mesh
	lookupTimeout   = 3 * time.Second
	maxClockError   = 5 * time.Minute // certificates become valid this much before they are issued
	maxAddrs        = 8               // addresses tried per seed
	maxRequestBytes = 80 << 10
	maxAnswerBytes  = 128 << 10
)

// join asks each seed in turn for a certificate, until one grants it or returns an error that every other node would return too.
func (c *Config) join(ctx context.Context, log *slog.Logger) error {
	text, err := userinput.ReadFile(c.TokenFile)
	if err != nil {
		return fmt.Errorf("mesh.join_token_file: %w", err)
	}
	token, err := ParseToken(string(text))
	if err != nil {
		return fmt.Errorf("mesh.join_token_file: %s: %w", c.TokenFile, err)
	}
	if !token.Admits(c.Region) {
		return fmt.Errorf("the join token is for region %s, but node.region is %s: create one with 'meridian ca token --region %s'",
			token.Region, c.Region, c.Region)
	}
	if len(c.Seeds) == 0 {
		return errors.New("mesh.seeds: name a node to join through")
	}
	ca, err := meshnet.ParseFingerprint(token.CA)
	if err != nil {
		return err
	}
	key, csr, err := c.request()
	if err != nil {
		return err
	}
	req := joinRequest(string(text), c.Node, c.Region, csr)
	seeds := append([]string{}, c.Seeds...)
	rand.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
	var errs []error
	for _, seed := range seeds {
		a, err := exchange(ctx, seed, ca, req)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", seed, err))
			continue
		}
		if err := refusal(a); err != nil {
			return fmt.Errorf("%s: %w", seed, err) // every other member would give the same answer
		}
		warnOfClock(a, log)
		return c.accept(a.GetChain(), a.GetCas(), key)
	}
	return errors.Join(errs...)
}

func joinRequest(token string, node mesh.NodeID, region mesh.Region, csr []byte) *admissionpb.Request {
	return &admissionpb.Request{Body: &admissionpb.Request_Join{Join: &admissionpb.JoinRequest{
		Token: token, Node: string(node), Region: string(region), Csr: csr,
	}}}
}

// exchange sends one request to the member at a seed address (host:port), over a connection without a certificate.
func exchange(ctx context.Context, seed string, ca meshnet.Fingerprint, req *admissionpb.Request) (*admissionpb.Answer, error) {
	addrs, err := lookup(ctx, seed)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, addr := range addrs {
		a, err := exchangeWith(ctx, addr, ca, req)
		if err == nil {
			return a, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func exchangeWith(ctx context.Context, addr netip.AddrPort, ca meshnet.Fingerprint, req *admissionpb.Request) (*admissionpb.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	conn, err := dial(ctx, addr, ca)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	if conn.Untimely != nil { // send no secrets, but ask for the time
		req = listRequest("")
	}
	a, err := roundTrip(conn, addr, req)
	if err == nil && conn.Untimely != nil {
		if off := clockError(a); off.Abs() > maxClockError {
			return nil, temporary("the clock of this machine is %s: set it (timedatectl set-ntp true)", describeClock(off))
		}
		return nil, temporary("the certificate of %s, which answers at %s, has expired: %w", conn.Peer, addr, conn.Untimely)
	}
	return a, err
}

// roundTrip sends a request to the member at addr, and reads its answer.
func roundTrip(conn *meshnet.JoinConn, addr netip.AddrPort, req *admissionpb.Request) (*admissionpb.Answer, error) {
	req.Version = wireVersion
	if err := meshnet.WriteMessage(conn, req); err != nil {
		return nil, temporary("ask %s: %w", addr, err)
	}
	a := &admissionpb.Answer{}
	if err := meshnet.ReadMessage(conn, maxAnswerBytes, a); err != nil {
		return nil, temporary("answer of %s: %w", addr, err)
	}
	return a, nil
}

// dialJoin is a variable so that tests can dial on a network in memory.
var dialJoin = meshnet.DialJoin

// dial connects to a member without a certificate.
func dial(ctx context.Context, addr netip.AddrPort, ca meshnet.Fingerprint) (*meshnet.JoinConn, error) {
	conn, err := dialJoin(ctx, addr, ca)
	switch {
	case errors.Is(err, meshnet.ErrForeignCertificate):
		return nil, fmt.Errorf("%w: the token belongs to another mesh than this address, or the mesh has a new CA: create a new token", err)
	case errors.Is(err, meshnet.ErrTimeout):
		return nil, temporary("no answer from %s in time: check that a node runs there and that UDP port %d is open between the two machines", addr, addr.Port())
	case errors.Is(err, meshnet.ErrALPN):
		return nil, temporary("%w: the release of the node at %s does not support join tokens", err, addr)
	case err != nil:
		return nil, temporary("%w", err)
	}
	return conn, nil
}

// refusal converts an answer to an error, or nil if the request was granted.
func refusal(a *admissionpb.Answer) error {
	detail := a.GetDetail()
	switch a.GetCode() {
	case admissionpb.Code_CODE_OK:
		return nil
	case admissionpb.Code_CODE_FOREIGN_TOKEN:
		return errors.New("the join token was not signed by this mesh's CA: create one with this mesh's CA")
	case admissionpb.Code_CODE_TOKEN_EXPIRED:
		return fmt.Errorf("the join token has expired (%s): create a new one with 'meridian ca token'", detail)
	case admissionpb.Code_CODE_WRONG_REGION:
		return fmt.Errorf("the join token is for another region (%s)", detail)
	case admissionpb.Code_CODE_TOKEN_SPENT:
		return errors.New("the join token was used already: create a new one with 'meridian ca token', for several nodes with --uses")
	case admissionpb.Code_CODE_REVOKED:
		return fmt.Errorf("revoked: %s: create a new token with 'meridian ca token'", detail)
	case admissionpb.Code_CODE_INVALID:
		return fmt.Errorf("the request was rejected: %s", detail)
	case admissionpb.Code_CODE_NODE_ALIVE:
		return temporary("a node of this name is alive in the mesh: if that was an earlier process of this node, wait up to a minute for the mesh to drop it; otherwise choose another node.id (%s)", detail)
	case admissionpb.Code_CODE_NO_ISSUER:
		return temporary("no node with an issuer can be reached: give one node the file of 'meridian ca issuer' as mesh.issuer (%s)", detail)
	default:
		return temporary("the mesh cannot admit nodes at the moment: %s", detail)
	}
}

// clockError returns by how much this machine's clock is ahead of the answering node's.
func clockError(a *admissionpb.Answer) time.Duration {
	return time.Since(time.Unix(a.GetNowUnix(), 0)).Round(time.Second)
}

func describeClock(off time.Duration) string {
	if off < 0 {
		return fmt.Sprintf("%s behind that of the mesh", -off)
	}
	return fmt.Sprintf("%s ahead of that of the mesh", off)
}

func warnOfClock(a *admissionpb.Answer, log *slog.Logger) {
	if off := clockError(a); off.Abs() > maxClockError/2 {
		log.Warn("the clock of this machine is off: certificates will fail if the difference grows", "err", describeClock(off))
	}
}

// lookup resolves host:port.
func lookup(ctx context.Context, seed string) ([]netip.AddrPort, error) {
	host, service, err := net.SplitHostPort(seed)
	if err != nil {
		return nil, fmt.Errorf("mesh.seeds: %q is not host:port", seed)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("mesh.seeds: %q is not host:port", seed)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, temporary("%w", err)
	}
	var out []netip.AddrPort
	for _, ip := range ips[:min(len(ips), maxAddrs)] {
		out = append(out, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return out, nil
}
