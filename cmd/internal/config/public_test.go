package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPublicAddressKeys(t *testing.T) {
	const base = "node: {id: a, region: eu-west}\ndata_dir: /var/lib/meridian\nkeys: {key: 9f1c07be52a84d36b0e1f7c3a5d29e48}\n"
	const plain, public = "http: {tls: {mode: plain}}\n", "mesh: {bootstrap: true, advertise: public}\n"
	for text, want := range map[string]struct {
		port    uint16
		problem string
	}{
		plain + public: {port: 7946},
		plain + public + "media: {stun_servers: ['stun.test:3478'], exclude: [wg0]}":       {port: 7946},
		plain + "mesh: {bootstrap: true, advertise: public, listen: ':7000'}":              {port: 7000},
		plain + "mesh: {bootstrap: true, advertise: 'public:30946'}":                       {port: 30946},
		public + "http: {url: 'ws://{public}:30880', tls: {mode: plain}}":                  {port: 7946},
		plain + "mesh: {bootstrap: true, advertise: 'public:0'}":                           {problem: "write it as public:7946"},
		plain + "mesh: {bootstrap: true, advertise: publik}":                               {problem: "or as public"},
		plain + "mesh: {bootstrap: true, advertise: public, listen: '127.0.0.1:7946'}":     {problem: "set mesh.listen to 0.0.0.0:7946"},
		plain + public + "media: {stun_servers: ['stun.test:70000']}":                      {problem: "write it as stun.example.org:3478"},
		public + "http: {url: 'ws://a.{public}', tls: {mode: plain}}":                      {problem: "must be the whole host"},
		public + "http: {url: 'wss://{public}', tls: {mode: acme}}":                        {problem: "set dns.zone"},
		"mesh: {bootstrap: true, advertise: 192.0.2.1}\nhttp: {url: 'ws://{public}:7880'}": {problem: "set mesh.advertise: public, or media.stun_servers"},
	} {
		name := filepath.Join(t.TempDir(), "meridian.yaml")
		require.NoError(t, os.WriteFile(name, []byte(base+text), 0o600))
		cfg, err := Load(name)
		if want.problem != "" {
			require.ErrorContains(t, err, want.problem, text)
			continue
		}
		require.NoError(t, err, text)
		require.Equal(t, want.port, cfg.Mesh.PublicPort, text)
	}
}
