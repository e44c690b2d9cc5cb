package config

import (
	"net/netip"

	"github.com/meridian-sfu/meridian/node"
)

type ingressSection struct {
	// The TCP address and port for encoders that push RTMP, such as `0.0.0.0:1935`. Default: none, which is off.
	RTMP string `yaml:"rtmp"`
	// The same for RTMPS, such as `0.0.0.0:1936`. It has the certificate of `http.tls`. Default: none, which is off.
	RTMPS string `yaml:"rtmps"`
	// The UDP address and port for encoders that push SRT, such as `0.0.0.0:9000`. Default: none, which is off.
	SRT string `yaml:"srt"`
	// The host in the URLs that encoders get. With a name that leads to all nodes, an encoder uses its nearest edge. Default: `dns.zone`, else the
	// host of `http.shared_url` or `http.url`.
	Host string `yaml:"host"`
	// Networks from which URLs may be pulled, such as `10.20.0.0/16`. Public addresses need no entry, nor do private ones
	// for the project `default`. Loopback and link-local addresses always need one.
	Networks []string `yaml:"networks"`
}

func (s *ingressSection) to(cfg *node.Config, fail func(key string, err error)) {
	c, host := &cfg.Ingress, cfg.HTTP.Listen.Addr()
	fail("ingress.rtmp", ParseAddrPort(&c.RTMP, s.RTMP, netip.AddrPortFrom(host, 1935)))
	fail("ingress.rtmps", ParseAddrPort(&c.RTMPS, s.RTMPS, netip.AddrPortFrom(host, 1936)))
	fail("ingress.srt", ParseAddrPort(&c.SRT, s.SRT, netip.AddrPortFrom(host, 9000)))
	c.Host = s.Host
	for _, network := range s.Networks {
		prefix, err := parsePrefix(network)
		fail("ingress.networks", err)
		c.Networks = append(c.Networks, prefix)
	}
}
