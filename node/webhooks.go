package node

import (
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Webhook is a URL of an application that gets the events of rooms, and the API key whose secret signs them. Without a key it is the alphabetically
// first one at the node's first start, until that is removed.
type Webhook = webhook.Receiver

// maxWebhooks limits the receivers, since each gets every event.
const maxWebhooks = project.MaxWebhooks

func (c *Config) validateWebhooks() error {
	var errs []error
	if len(c.Webhooks) > maxWebhooks {
		errs = append(errs, fmt.Errorf("webhooks: at most %d are possible: let one receiver pass the events on", maxWebhooks))
	}
	for i, r := range c.Webhooks {
		if err := r.Check(); err != nil {
			errs = append(errs, fmt.Errorf("webhooks[%d].url: %w", i, err))
		}
		if slices.ContainsFunc(c.Webhooks[:i], func(o Webhook) bool { return o.URL == r.URL }) {
			errs = append(errs, fmt.Errorf("webhooks[%d].url: is there twice, and would get every event twice", i))
		}
		if _, known := c.Keys[r.Key]; r.Key != "" && !known {
			errs = append(errs, fmt.Errorf("webhooks[%d].key: there is no API key %q", i, r.Key))
		}
	}
	return errors.Join(errs...)
}

// WebhookWarnings returns a text for each receiver that is this node itself, as far as its URL shows. Such a receiver gets no events.
func (c *Config) WebhookWarnings() (list []string) {
	filled := c.withURLs()
	own, _ := url.Parse(filled.HTTP.clientURL())
	for i, r := range c.Webhooks {
		u, err := url.Parse(r.URL)
		if err != nil {
			continue
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		host := u.Hostname()
		if host == "localhost" {
			host = "127.0.0.1"
		}
		at, err := netip.ParseAddrPort(net.JoinHostPort(host, port))
		if err == nil && c.isClientAddr(at) || own != nil && own.Hostname() == host && (own.Port() == u.Port() || own.Port() == port) {
			list = append(list, fmt.Sprintf("webhooks[%d].url: %s is this node itself, which takes no events: set the URL of your application", i, u.Host))
		}
	}
	return list
}

// isClientAddr reports whether this node serves clients at a TCP address.
func (c *Config) isClientAddr(to netip.AddrPort) bool {
	at, ip := c.HTTP.Listen, to.Addr().Unmap()
	if to.Port() != at.Port() {
		return false
	}
	if !at.Addr().IsUnspecified() {
		return ip == at.Addr().Unmap()
	}
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	for _, public := range c.Media.Addresses {
		if ip == public.Unmap() {
			return true
		}
	}
	own, _ := net.InterfaceAddrs()
	for _, a := range own {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Unmap() == ip {
			return true
		}
	}
	return false
}

// misdirected refuses a webhook that arrives at a node, through a proxy or because a node is its receiver. The page's file server would answer 200.
func misdirected(w http.ResponseWriter, r *http.Request) bool {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); r.Method != http.MethodPost || kind != webhook.ContentType {
		return false
	}
	httpapi.TextLine.Write(w, httpapi.New(http.StatusMisdirectedRequest, "this is a node of the mesh, not a receiver of webhooks", ""))
	return true
}
