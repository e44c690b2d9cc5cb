package recording

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
)

// This file refuses at once the streams and buckets of a request that are where its project may not connect. A name may
// lead elsewhere later, so each connection is checked again (compose.Job.Guard).

func (s *Service) policy(p mesh.Project) dialguard.Policy {
	return dialguard.For(p, s.cfg.WebhookNetworks)
}

// checkAddresses returns a problem of the kind ErrInvalid, or ErrUnavailable if a name cannot be looked up now.
func (s *Service) checkAddresses(ctx context.Context, p mesh.Project, outputs []compose.Output) *failure {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	policy := s.policy(p)
	for i := range outputs {
		host := hostOf(&outputs[i])
		refused := policy.Refuses(host)
		// The names of the operator's own project may be known only to a worker, or to an HTTP proxy.
		if !refused && host != "" && !policy.Private {
			all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
			if unknown, ok := errors.AsType[*net.DNSError](err); err != nil && (!ok || !unknown.IsNotFound) {
				return fail(ErrUnavailable, "host %.80q cannot be looked up now: try again", host)
			}
			// An unknown name gets the same words, so that they do not tell which names the operator has.
			refused = err != nil || slices.ContainsFunc(all, func(a netip.Addr) bool { return !policy.Allows(a) })
		}
		if refused {
			return fail(ErrInvalid, "host %.80q is unknown or not public: name another, "+
				"or ask the operator to add its network to recording.webhook_networks", host)
		}
	}
	return nil
}

// hostOf returns the host that an output names. It is "" for the operator's storage, for Amazon S3, and for a URL that is not valid.
func hostOf(o *compose.Output) string {
	text := o.URL
	if o.Store != nil && !o.Format.Stream() {
		if text = o.Store.S3.Endpoint; !strings.Contains(text, "://") {
			text = "https://" + text
		}
	}
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
