package config

import (
	"cmp"
	"errors"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/sfu/turn"
)

// tlsSection is the section http.tls.
type tlsSection struct {
	// Where the certificate for clients comes from: `acme` orders it from a certificate authority, whose terms you thereby accept; `files`
	// reads yours; `plain` leaves TLS to a proxy in front. Set it unless `http.listen` is a loopback address.
	Mode string `yaml:"mode"`
	// With `files`: the certificate chain as PEM. The node reloads it without a restart. Default: none.
	Cert string `yaml:"cert"`
	// With `files`: the key of the certificate as PEM. Default: none.
	Key string `yaml:"key"`
	// An address and port at which the node redirects plain HTTP to `https://`. Default: port 80 with the challenge `http-01`, else none.
	Redirect string `yaml:"redirect"`
	ACME     struct {
		// The names in the certificate, with this node's own name first. Default: `dns.zone`, and the hosts of `http.url`
		// and `http.shared_url`.
		Domains []string `yaml:"domains"`
		// An address for authorities that send a mail before a certificate expires. Let's Encrypt sends none.
		Email string `yaml:"email"`
		// The URL of the authority's ACME directory. Default: Let's Encrypt.
		Directory string `yaml:"directory"`
		// How the authority checks the names: `http-01` at port 80, `tls-alpn-01` at port 443, or `dns-01` for names in `dns.zone`. Default:
		// `http-01`.
		Challenge string `yaml:"challenge"`
		// Makes the nodes share [one certificate](../operations/configure.md#wildcard-certificate) for `dns.zone` and all names in it.
		Wildcard bool `yaml:"wildcard"`
	} `yaml:"acme"`
}

// dnsSection is the section dns.
type dnsSection struct {
	// The address and port for DNS over UDP and TCP, such as `203.0.113.10:53`. Set it on the nodes that the parent zone delegates to.
	Listen string `yaml:"listen"`
	// The name that the mesh answers for, such as `call.example.org`. It is the same on all nodes.
	Zone string `yaml:"zone"`
	// The domain of the name servers in the parent zone's delegation: `mesh.example.org` if that names `us-east-1.mesh.example.org`. Default:
	// `dns.zone`.
	ServerDomain string `yaml:"server_domain"`
}

// turnSection is the section turn.
type turnSection struct {
	// Turns the TURN server on or off. Default: `true` if the node does TLS itself.
	Enabled *bool `yaml:"enabled"`
	// A host name that leads to this node only. Set it if `http.url` leads to several nodes. Default: the host of `http.url`.
	Host string `yaml:"host"`
	// A port at which the node also relays over UDP, such as 443. With 0 it does not.
	UDPPort int `yaml:"udp_port"`
	// The maximum bitrate relayed for one participant in each direction, in Mbit/s, at least 1.
	MaxMbit *int `yaml:"max_mbit"`
	// Other TURN or STUN servers that clients get as well. Each entry has the next five keys.
	Servers []turnServer `yaml:"servers"`
}

// turnServer is an entry of turn.servers.
type turnServer struct {
	// The addresses of the server, such as `turn:turn.example.org:3478`.
	URLs []string `yaml:"urls"`
	// A secret shared with the server, from which the node makes credentials for each participant. coturn calls it `static-auth-secret`.
	Secret string `yaml:"secret"`
	// How long the credentials made from `secret` are valid. Default: `6h`.
	TTL Duration `yaml:"ttl"`
	// A fixed user name for all clients, in place of `secret`.
	Username string `yaml:"username"`
	// The password of that user.
	Credential string `yaml:"credential"`
}

// to converts the section to a node's configuration.
func (s *turnSection) to(cfg *node.TURNConfig) {
	cfg.Enabled, cfg.Host, cfg.UDPPort = s.Enabled, s.Host, s.UDPPort
	set(&cfg.MaxMbit, s.MaxMbit)
	for _, e := range s.Servers {
		cfg.Servers = append(cfg.Servers, turn.External{URLs: e.URLs, Secret: e.Secret, TTL: time.Duration(e.TTL), Username: e.Username, Credential: e.Credential})
	}
}

// listeners converts http.listen, http.tls and dns to a node's configuration.
func (f *File) listeners(cfg *node.Config, fail func(key string, err error)) {
	t, to := &f.HTTP.TLS, &cfg.HTTP.TLS
	to.Mode, to.Wildcard = strings.ToLower(t.Mode), t.ACME.Wildcard
	if to.On() {
		cfg.HTTP.Listen = netip.AddrPortFrom(cfg.HTTP.Listen.Addr(), 443)
	}
	fail("http.listen", ParseAddrPort(&cfg.HTTP.Listen, f.HTTP.Listen, cfg.HTTP.Listen))
	fail("http.tls.redirect", ParseAddrPort(&to.Redirect, t.Redirect, netip.AddrPortFrom(cfg.HTTP.Listen.Addr(), 80)))
	if (t.Cert != "" || t.Key != "") && to.Mode != node.TLSFiles {
		fail("http.tls.mode", errors.New("must be files to use http.tls.cert and http.tls.key"))
	}
	if t.Cert != "" && t.Key != "" {
		to.Read = func() (certPEM, keyPEM []byte, err error) { return readPair(t.Cert, t.Key) }
	}
	to.ACME = certificate.ACME{
		Domains: t.ACME.Domains, Email: t.ACME.Email, Directory: t.ACME.Directory, Challenge: strings.ToLower(t.ACME.Challenge),
	}
	fail("dns.listen", ParseAddrPort(&cfg.DNS.Listen, f.DNS.Listen, netip.AddrPortFrom(cfg.HTTP.Listen.Addr(), 53)))
	cfg.DNS.Zone, cfg.DNS.ServerDomain = f.DNS.Zone, f.DNS.ServerDomain
}

func readPair(cert, key string) (certPEM, keyPEM []byte, err error) {
	certPEM, err = userinput.ReadFile(cert)
	keyPEM, keyErr := userinput.ReadFile(key)
	return certPEM, keyPEM, cmp.Or(err, keyErr)
}

// ClientHosts returns the host names that clients use for this node.
func ClientHosts(cfg *node.Config) (hosts []string) {
	if u, err := url.Parse(cfg.ClientURL()); err == nil && u.Hostname() != "" {
		hosts = append(hosts, u.Hostname())
	}
	if zone := cfg.DNS.Zone; zone != "" && !slices.Contains(hosts, zone) {
		hosts = append(hosts, zone)
	}
	return hosts
}
