package config

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/auth"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/tenant/project"
)

type callsSection struct {
	// The URL of a PostgreSQL database: `postgres://user:password@host:5432/meridian`. Default: SQLite,
	// replicated over three or five nodes.
	Database string `yaml:"database"`
	// The ID of a node in whose region all copies of the SQLite database stay. Default: any regions.
	DatabaseNode string `yaml:"database_node"`
	// How long a call rings, from 1s to 5m.
	RingFor *Duration `yaml:"ring_for"`
	// How many users one user may ring in a minute.
	RingsPerMinute *int `yaml:"rings_per_minute"`
	// Lets two users who both allow it send media peer to peer (P2P), without the SFU. They then learn each other's addresses.
	Direct *bool `yaml:"direct"`
	// Lets users [find everybody by name](../apps/calls.md#find-people-by-name), except those who show their presence to nobody.
	Directory bool `yaml:"directory"`
	// How long calls and their quality are kept, at least 1h. With 0 they are kept forever.
	KeepHistory *Duration `yaml:"keep_history"`
	// How long a user or device is kept after its last use, at least 2d. With 0 they are kept forever.
	KeepUsers *Duration `yaml:"keep_users"`
	Push      struct {
		// An `https` URL or an e-mail address at which [push services](../apps/push.md) can reach you. Default: this node's URL.
		Contact string `yaml:"contact"`
		// The private VAPID key for Web Push, in base64url. Default: one that the calls database keeps.
		WebPushKey string `yaml:"web_push_key"`
		// Servers of Web Push or UnifiedPush that devices may use besides the known services, such as `https://ntfy.example.org`.
		Hosts []string `yaml:"hosts"`
		APNs  struct {
			// The `.p8` file with the key that signs pushes to Apple's devices.
			KeyFile string `yaml:"key_file"`
			// Apple's ID of that key.
			KeyID string `yaml:"key_id"`
			// The ID of your Apple developer team.
			TeamID string `yaml:"team_id"`
			// The bundle ID of your app.
			Topic string `yaml:"topic"`
			// The URL of a proxy that takes the place of Apple's servers.
			URL string `yaml:"url"`
		} `yaml:"apns"`
		FCM struct {
			// The JSON key of a Firebase service account, for pushes to Android.
			CredentialsFile string `yaml:"credentials_file"`
			// The URL of a proxy that takes the place of Google's server.
			URL string `yaml:"url"`
		} `yaml:"fcm"`
	} `yaml:"push"`
}

func (s *callsSection) to(c *calls.Config) {
	c.Database, c.DatabaseNode = s.Database, mesh.NodeID(s.DatabaseNode)
	set((*Duration)(&c.RingFor), s.RingFor)
	set(&c.RingsPerMinute, s.RingsPerMinute)
	set(&c.Direct, s.Direct)
	c.Directory = s.Directory
	set((*Duration)(&c.KeepHistory), s.KeepHistory)
	set((*Duration)(&c.KeepUsers), s.KeepUsers)
	p := &s.Push
	c.Push = push.Config{Contact: p.Contact, WebPushKey: p.WebPushKey, Hosts: p.Hosts, APNs: push.APNsConfig(p.APNs), FCM: push.FCMConfig(p.FCM)}
}

type authSection struct {
	OIDC struct {
		// The URL of an OpenID Connect provider whose ID tokens are accepted.
		Issuer string `yaml:"issuer"`
		// The audience of those ID tokens. The built-in web app signs in as this client.
		ClientID string `yaml:"client_id"`
		// The claim of an ID token that is the user's ID. Default: `sub`.
		UserClaim string `yaml:"user_claim"`
		// The client's secret, for a [provider that wants one](../apps/sign-in.md), such as Google. It stays on the nodes.
		ClientSecret string `yaml:"client_secret"`
	} `yaml:"oidc"`
	Passkeys struct {
		// Lets invited people [sign in with passkeys](../apps/accounts.md) at this page, such as `https://call.example.org`. Passkeys belong to its host name.
		URL string `yaml:"url"`
		// Further origins that may use those passkeys: subdomains of that host, or `android:apk-key-hash:…` for an Android app.
		Origins []string `yaml:"origins"`
	} `yaml:"passkeys"`
	// Users as whom anybody may sign in, each with a region: `{alice: us-east}`. For development only.
	DemoUsers map[string]string `yaml:"demo_users"`
}

func (s *authSection) to(c *auth.Config) {
	c.OIDC, c.Passkeys = auth.OIDCConfig(s.OIDC), project.Passkeys(s.Passkeys)
	for id, region := range s.DemoUsers {
		if c.DemoUsers == nil {
			c.DemoUsers = map[string]mesh.Region{}
		}
		c.DemoUsers[id] = mesh.Region(region)
	}
}
