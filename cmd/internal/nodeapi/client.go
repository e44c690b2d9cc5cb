package nodeapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/node"
)

// Timeout is how long a command waits for an answer that takes the node no work.
const Timeout = 5 * time.Second

// Client is a client of a node's HTTP API.
type Client struct {
	API   apiclient.Client
	Body  []byte         // JSON for each request; may be empty
	Local netip.AddrPort // valid for a node on this machine, which may turn out to have no TLS
}

// NewLocalClient returns a client for a node on this machine, with or without TLS, depending on the node. The traffic does not leave the
// machine, so the certificate need not be valid.
func NewLocalClient(cfg *node.Config, token string) *Client {
	addr := LocalAddr(cfg)
	name := "localhost"
	if u, err := url.Parse(cfg.HTTP.ClientURL); err == nil && u.Hostname() != "" {
		name = u.Hostname()
	}
	client := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, addr.String())
		},
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}
	return &Client{API: apiclient.Client{HTTP: client, Base: "https://" + net.JoinHostPort(name, strconv.Itoa(int(addr.Port()))), Token: token}, Local: addr}
}

// LocalAddr returns the address of the HTTP port of a node on this machine.
func LocalAddr(cfg *node.Config) netip.AddrPort {
	addr := cfg.HTTP.Listen
	if !addr.Addr().IsUnspecified() {
		return addr
	}
	loopback := netip.IPv6Loopback()
	if addr.Addr().Is4() {
		loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.AddrPortFrom(loopback, addr.Port())
}

// Do sends a request to the node and decodes the answer, within the timeout. Its errors say what to do.
func (c *Client) Do(ctx context.Context, method, path string, timeout time.Duration, into any) error {
	err := c.Send(ctx, method, path, timeout, into)
	if c.Local.IsValid() && errors.Is(err, http.ErrSchemeMismatch) { // the handshake has failed, so the request was not sent
		c.API.Base = strings.Replace(c.API.Base, "https", "http", 1)
		err = c.Send(ctx, method, path, timeout, into)
	}
	if refused := new(ResponseError); errors.As(err, &refused) && refused.Text == "no such project" {
		return cli.UsageError("no such project: 'meridian projects list' shows the projects")
	}
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: c.Explain(err)}
	}
	return nil
}

// errNeedsTLS is the answer of a port with TLS to plain HTTP.
var errNeedsTLS = errors.New("the port speaks TLS")

// Send is Do without the advice. into is as for apiclient.Client.Call.
func (c *Client) Send(ctx context.Context, method, path string, timeout time.Duration, into any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := c.API.Call(ctx, method, path, c.Body, into)
	switch res, refused := errors.AsType[*apiclient.StatusError](err); {
	case !refused:
		return err
	case res.Status == http.StatusBadRequest && strings.HasPrefix(c.API.Base, "http://") && bytes.Contains(res.Body, []byte("HTTPS")): // so say net/http and nginx
		return errNeedsTLS
	default:
		return newResponseError(res.Response)
	}
}
