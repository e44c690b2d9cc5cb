package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/node"
)

// defaultURL is the default node for commands that ask one: the first node of 'meridian dev'.
const defaultURL = "http://127.0.0.1:7880"

// nodeFlags select the node that a command asks.
type nodeFlags struct {
	config, url, adminToken string
}

// add defines --config and --url, and lets the only argument stand for either.
func (f *nodeFlags) add(cmd *cobra.Command, urlUsage string) {
	cmd.Flags().StringVarP(&f.config, "config", "c", "", "configuration file of the node, on its own machine")
	cmd.Flags().StringVar(&f.url, "url", defaultURL, urlUsage)
	cmd.MarkFlagsMutuallyExclusive("config", "url")
	cmd.Args = takesNode
}

func (f *nodeFlags) addAdminToken(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.adminToken, "admin-token", "",
		"the node's admin token (default: MERIDIAN_ADMIN_TOKEN, which other users cannot see, else that of --config)")
}

// takesNode accepts the configuration or the URL of a node as the only argument.
func takesNode(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && namesConfig(args[0]) {
		return takes("config")(cmd, args)
	}
	return takes("url")(cmd, args)
}

// namesConfig reports whether an argument is the configuration of a node, and not its URL.
func namesConfig(arg string) bool {
	if strings.Contains(arg, "://") {
		return false
	}
	info, err := os.Stat(arg)
	return err == nil && !info.IsDir() || strings.HasSuffix(arg, ".yaml") || strings.HasSuffix(arg, ".yml")
}

// client returns a client for the selected node. Its token is empty if none was given.
func (f *nodeFlags) client() (*nodeClient, error) {
	token := cmp.Or(f.adminToken, os.Getenv("MERIDIAN_ADMIN_TOKEN"))
	if f.config != "" {
		c, err := source{file: f.config, asClient: true}.read()
		if err != nil {
			return nil, err
		}
		return newLocalClient(&c.node, cmp.Or(token, c.node.HTTP.AdminToken)), nil
	}
	base, err := nodeURL(f.url)
	return &nodeClient{http: http.DefaultClient, base: base, token: token}, err
}

// setAdminToken says how a node gets an admin token. A livekit.yaml has no key for it.
const setAdminToken = "start the node with http.admin_token or MERIDIAN_HTTP_ADMIN_TOKEN, and give this command the same"

// adminClient returns a client for routes that are never open without the admin token.
func (f *nodeFlags) adminClient() (*nodeClient, error) {
	c, err := f.client()
	switch {
	case err != nil || c.token != "":
		return c, err
	case f.config != "":
		return nil, usageError("%s has no admin token, which the node requires: %s", f.config, setAdminToken)
	}
	return nil, usageError("the node's admin token (http.admin_token) is missing: set MERIDIAN_ADMIN_TOKEN or --admin-token")
}

// get requests JSON from the selected node.
func (f *nodeFlags) get(ctx context.Context, path string, into any) error {
	c, err := f.client()
	if err != nil {
		return err
	}
	return c.do(ctx, http.MethodGet, path, answerTime, into)
}

// answerTime is how long a command waits for an answer that takes the node no work.
const answerTime = 5 * time.Second

// nodeClient is a client of a node's HTTP API.
type nodeClient struct {
	http   *http.Client
	base   string
	token  string
	header http.Header    // further headers of each request
	body   []byte         // JSON for each request; may be empty
	local  netip.AddrPort // valid for a node on this machine, which may turn out to have no TLS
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
	return &nodeClient{http: client, base: "https://" + net.JoinHostPort(name, strconv.Itoa(int(addr.Port()))), token: token, local: addr}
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

// do sends a request to the node and decodes the answer, within the timeout. Its errors say what to do.
func (c *nodeClient) do(ctx context.Context, method, path string, timeout time.Duration, into any) error {
	err := c.send(ctx, method, path, timeout, into)
	if c.local.IsValid() && errors.Is(err, http.ErrSchemeMismatch) { // the handshake has failed, so the request was not sent
		c.base = strings.Replace(c.base, "https", "http", 1)
		err = c.send(ctx, method, path, timeout, into)
	}
	if refused := new(answerError); errors.As(err, &refused) && refused.text == "no such project" {
		return usageError("no such project: 'meridian projects list' shows the projects")
	}
	if err != nil {
		return &exitError{exitUnreachable, c.explain(err)}
	}
	return nil
}

// errNeedsTLS is the answer of a port with TLS to plain HTTP.
var errNeedsTLS = errors.New("the port speaks TLS")

// send is do with errors as they come. If into is nil, the body of the answer is not decoded. If it is a func(*http.Response), that reads the body.
func (c *nodeClient) send(ctx context.Context, method, path string, timeout time.Duration, into any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(c.body))
	if err != nil {
		return err
	}
	maps.Copy(req.Header, c.header)
	if len(c.body) > 0 {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	res, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if read, ok := into.(func(*http.Response)); ok && res.StatusCode == http.StatusOK {
		read(res)
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, 16<<20))
	switch {
	case res.StatusCode == http.StatusBadRequest && res.TLS == nil && bytes.Contains(body, []byte("HTTPS")): // so say net/http and nginx
		return errNeedsTLS
	case res.StatusCode/100 != 2:
		return newAnswerError(res, body)
	case err != nil || into == nil:
		return err
	}
	return json.Unmarshal(body, into)
}

// explain converts the error of a request to one for users of the command line.
func (c *nodeClient) explain(err error) error {
	var refused *answerError
	switch {
	case errors.As(err, &refused):
		return explainRefusal(c.base, refused)
	case errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s uses plain HTTP: use http:// in --url", c.base)
	case errors.Is(err, errNeedsTLS):
		return fmt.Errorf("%s uses TLS: use https:// and the node's name in --url, or --config on its machine", c.base)
	case strings.HasPrefix(c.base, "http://") && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)): // net/http explains TLS to some methods only
		return fmt.Errorf("%s closed the connection without an answer: if the node uses TLS, use https:// in --url", c.base)
	case c.local.IsValid():
		return fmt.Errorf("%w\ncheck that the node is running, and listens at %s; one that is still joining opens no port, and its log says why", err, c.local)
	}
	return fmt.Errorf("%w\ncheck that a node is running at %s ('meridian dev' starts a mesh; --url or --config selects another node)", err, c.base)
}
