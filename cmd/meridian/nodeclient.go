package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
)

// nodeClient is a client of a node's HTTP API.
type nodeClient struct {
	http  *http.Client
	base  string
	token string
	local bool // the node may turn out to have no TLS
}

// newLocalClient returns a client for a node on this machine, with or without TLS, depending on the node. The traffic does not leave the
// machine, so the certificate need not be valid.
func newLocalClient(cfg *node.Config, token string) *nodeClient {
	addr := localAddr(cfg)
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
	return &nodeClient{http: client, base: "https://" + name, token: token, local: true}
}

// localAddr returns the address of the HTTP port of a node on this machine.
func localAddr(cfg *node.Config) netip.AddrPort {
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

func (d *nodeClient) ask(ctx context.Context, method, path string) (s api.DrainStatus, err error) {
	err = d.get(ctx, method, path, 5*time.Second, &s)
	return s, err
}

// get sends a request to the node and decodes the answer. It takes at most patience.
func (d *nodeClient) get(ctx context.Context, method, path string, patience time.Duration, into any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, d.base+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+d.token)
	res, err := d.http.Do(req)
	if d.local && errors.Is(err, http.ErrSchemeMismatch) { // the handshake has failed, so the request was not sent
		d.base = strings.Replace(d.base, "https", "http", 1)
		return d.get(ctx, method, path, patience, into)
	}
	if err != nil {
		return &exitError{exitUnreachable, fmt.Errorf("%w\ncheck that the node is running", err)}
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, 1<<20))
	if err == nil && res.StatusCode != http.StatusOK {
		err = explainRefusal(d.base, newAnswerError(res, body))
	}
	if err != nil {
		return &exitError{exitUnreachable, err}
	}
	return json.Unmarshal(body, into)
}
