package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/sfu/turn"
)

// TURNConfig configures the relay for clients whose network allows only web traffic, and other TURN servers for clients.
type TURNConfig struct {
	// Enabled relays on the port of HTTPConfig.Listen. Nil: if the node terminates TLS itself.
	Enabled *bool
	// Host is the name of this node only, as a host or host:port. Default: that of HTTPConfig.ClientURL.
	Host string
	// UDPPort is an additional port for TURN over UDP; 0: none.
	UDPPort int
	// MaxMbit is the maximum for each participant in each direction, in Mbit/s. Default 20.
	MaxMbit int
	// Servers are others that clients get as well.
	Servers []turn.External
}

// relays reports whether this node relays clients.
func (c *Config) relays() bool {
	if c.TURN.Enabled != nil {
		return *c.TURN.Enabled
	}
	return c.HTTP.TLS.On()
}

// turn returns the configuration of package turn. public is the address that the node has found, if it looks for one. The relay is there, unless a
// name leads to it.
func (c *Config) turn(public netip.Addr) turn.Config {
	t := turn.Config{Bitrate: c.TURN.MaxMbit * 1e6, External: c.TURN.Servers}
	u, err := url.Parse(c.HTTP.clientURLAt(public))
	if !c.relays() || err != nil { // Validate reports the error
		return t
	}
	scheme, port := "turns", "443"
	if u.Scheme == "ws" {
		scheme, port = "turn", "80"
	}
	host := u.Hostname()
	if _, err := netip.ParseAddr(host); err == nil && public.IsValid() {
		host = public.String()
	}
	if u.Port() != "" {
		port = u.Port()
	}
	if h, p, err := net.SplitHostPort(c.TURN.Host); err == nil {
		host, port = h, p
	} else if c.TURN.Host != "" {
		host = c.TURN.Host
	}
	t.URLs = []string{scheme + ":" + net.JoinHostPort(host, port) + "?transport=tcp"}
	if c.TURN.UDPPort != 0 {
		t.UDP = netip.AddrPortFrom(c.HTTP.Listen.Addr(), uint16(c.TURN.UDPPort))
		t.URLs = append(t.URLs, fmt.Sprintf("turn:%s?transport=udp", net.JoinHostPort(host, fmt.Sprint(c.TURN.UDPPort))))
	}
	return t
}

func (c *TURNConfig) validate() error {
	var errs []error
	if c.UDPPort < 0 || c.UDPPort > 65535 {
		errs = append(errs, fmt.Errorf("turn.udp_port: %d is no port", c.UDPPort))
	}
	if c.MaxMbit < 1 {
		errs = append(errs, fmt.Errorf("turn.max_mbit: must be at least 1, not %d", c.MaxMbit))
	}
	if u, err := url.Parse("turn://" + c.Host); err != nil || u.Host != c.Host {
		errs = append(errs, fmt.Errorf("turn.host: %q is not a host name: write it as us-east-1.example.org", c.Host))
	}
	for i := range c.Servers {
		if err := c.Servers[i].Validate(); err != nil {
			errs = append(errs, fmt.Errorf("turn.servers: %w", err))
		}
	}
	return errors.Join(errs...)
}

// newTURN creates the TURN server, which the HTTP server passes connections to.
func newTURN(p *process, address *publicAddress, media *sfu.SFU) (*turn.Server, error) {
	current := func() turn.Config {
		if found := address.offered(); len(found) > 0 {
			return p.cfg.turn(found[0])
		}
		if strings.Contains(p.cfg.HTTP.ClientURL, publicHost) {
			return p.cfg.turn(address.current())
		}
		return p.cfg.turn(netip.Addr{})
	}
	relay, err := turn.New(current(), turn.Deps{
		Relay: media.Relay, Addresses: media.Addresses, Keys: p.keys.current, URLs: func() []string { return current().URLs },
	}, p.log, p.reg)
	if err != nil {
		return nil, fmt.Errorf("node: turn.udp_port: %w", err)
	}
	p.closers.add(relay.Close)
	return relay, nil
}

// iceServers returns the TURN servers for a participant, with credentials that end when the participant leaves this node.
func iceServers(relay *turn.Server, p mesh.ParticipantID, apiKey string) (out []signal.ICEServer) {
	for _, s := range relay.Servers(p, apiKey) {
		out = append(out, signal.ICEServer{URLs: s.URLs, Username: s.Username, Credential: s.Credential})
	}
	return out
}
