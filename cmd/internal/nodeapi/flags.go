package nodeapi

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// DefaultURL is the default node for commands that ask one: the first node of 'meridian dev'.
const DefaultURL = "http://127.0.0.1:7880"

// Flags select the node that a command asks.
type Flags struct {
	Config, URL, AdminToken string
}

// Add defines --config and --url, and lets the only argument stand for either.
func (f *Flags) Add(cmd *cobra.Command, urlUsage string) {
	cmd.Flags().StringVarP(&f.Config, "config", "c", "", "configuration file of the node, on its own machine")
	cmd.Flags().StringVar(&f.URL, "url", DefaultURL, urlUsage)
	cmd.MarkFlagsMutuallyExclusive("config", "url")
	cmd.Args = takesNode
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		if f.Config == "" && !cmd.Flags().Changed("url") && onlySystemNode(cmd.Context()) {
			f.Config = config.SystemFile
		}
	}
}

// onlySystemNode reports whether this machine has a configuration at the usual place, and nothing listens at DefaultURL.
func onlySystemNode(ctx context.Context) bool {
	if _, err := os.Stat(config.SystemFile); err != nil {
		return false
	}
	conn, err := (&net.Dialer{Timeout: Timeout}).DialContext(ctx, "tcp", strings.TrimPrefix(DefaultURL, "http://"))
	if err == nil {
		_ = conn.Close()
	}
	return err != nil
}

// AddAdminToken defines --admin-token.
func (f *Flags) AddAdminToken(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.AdminToken, "admin-token", "",
		"the node's admin token (default: MERIDIAN_ADMIN_TOKEN, which other users cannot see, else that of --config)")
}

// takesNode accepts the configuration or the URL of a node as the only argument.
func takesNode(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && NamesConfig(args[0]) {
		return cli.Takes("config")(cmd, args)
	}
	return cli.Takes("url")(cmd, args)
}

// NamesConfig reports whether an argument is the configuration of a node, and not its URL.
func NamesConfig(arg string) bool {
	if strings.Contains(arg, "://") {
		return false
	}
	info, err := os.Stat(arg)
	return err == nil && !info.IsDir() || strings.HasSuffix(arg, ".yaml") || strings.HasSuffix(arg, ".yml")
}

// Client returns a client for the selected node. Its token is empty if none was given.
func (f *Flags) Client() (*Client, error) {
	token := cmp.Or(f.AdminToken, os.Getenv("MERIDIAN_ADMIN_TOKEN"))
	if f.Config != "" {
		c, err := config.Source{File: f.Config, AsClient: true}.Read()
		if err != nil {
			return nil, err
		}
		return NewLocalClient(&c.Node, cmp.Or(token, c.Node.HTTP.AdminToken)), nil
	}
	base, err := ParseURL(f.URL)
	return &Client{API: apiclient.Client{Base: base, Token: token}}, err
}

// setAdminToken says how a node gets an admin token. A livekit.yaml has no key for it.
const setAdminToken = "start the node with http.admin_token or MERIDIAN_HTTP_ADMIN_TOKEN, and give this command the same"

// AdminClient returns a client for routes that are never open without the admin token.
func (f *Flags) AdminClient() (*Client, error) {
	c, err := f.Client()
	switch {
	case err != nil || c.API.Token != "":
		return c, err
	case f.Config != "":
		return nil, cli.UsageError("%s has no admin token, which the node requires: %s", f.Config, setAdminToken)
	}
	return nil, cli.UsageError("the node's admin token (http.admin_token) is missing: set MERIDIAN_ADMIN_TOKEN or --admin-token")
}

// Get requests JSON from the selected node.
func (f *Flags) Get(ctx context.Context, path string, into any) error {
	c, err := f.Client()
	if err != nil {
		return err
	}
	return c.Do(ctx, http.MethodGet, path, Timeout, into)
}

// ParseURL parses the value of --url. It also accepts the URL for clients (wss://), that of a page (…/console), or only a host name.
func ParseURL(text string) (string, error) {
	text = strings.TrimSpace(text)
	scheme, rest, ok := strings.Cut(text, "://")
	switch scheme = strings.ToLower(scheme); {
	case !ok:
		scheme, rest = "https", text
		host, _, err := net.SplitHostPort(text)
		if err != nil {
			host = text
		}
		if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "localhost" {
			scheme = "http" // certificates are not issued for plain addresses
		} else if !strings.ContainsAny(text, ".:") {
			rest = "" // a word that is not a host name
		}
	case scheme == "ws":
		scheme = "http"
	case scheme == "wss":
		scheme = "https"
	}
	u, err := url.Parse(scheme + "://" + rest)
	if err != nil || u.Hostname() == "" || scheme != "http" && scheme != "https" || strings.ContainsAny(u.Host, " ,") {
		return "", cli.UsageError("--url: %q is not the URL of a node: write it as https://eu-west-1.example.org", text)
	}
	u.RawQuery, u.Fragment = "", ""
	u.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), "/console")
	return u.String(), nil
}
