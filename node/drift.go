package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/node/internal/status"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// sharedDigests hashes the settings that must be the same on all nodes. Releases compare the digests, so the text that
// is hashed for a key must not change.
func (c *Config) sharedDigests(keys token.Keys) status.Digests {
	var receivers []string
	for _, r := range c.Webhooks {
		receivers = append(receivers, r.URL+" "+r.Key)
	}
	slices.Sort(receivers)
	rec, oidc, push := &c.Media.Recording, &c.Auth.OIDC, &c.Calls.Push
	networks, _ := json.Marshal(c.Networks) // plain data
	all := status.Digests{}
	for key, value := range map[string]any{
		"keys":                   map[string]string(keys),
		"webhooks":               receivers,
		"http.admin_token":       c.HTTP.AdminToken,
		"projects.seal_key":      c.Projects.SealKey,
		"dns.zone":               c.DNS.Zone,
		"geo.learn":              c.Geo.NoLearning,
		"geo.networks":           networks,
		"rooms.auto_create":      c.Rooms.NoAutoCreate,
		"rooms.enabled_codecs":   c.Media.Codecs,
		"rooms.remote_unmute":    c.Rooms.RemoteUnmute,
		"calls.database":         c.Calls.Database,
		"calls.database_node":    c.Calls.DatabaseNode,
		"calls.ring_for":         c.Calls.RingFor,
		"calls.rings_per_minute": c.Calls.RingsPerMinute,
		"calls.direct":           c.Calls.Direct,
		"calls.directory":        c.Calls.Directory,
		"calls.keep_history":     c.Calls.KeepHistory,
		"calls.keep_users":       c.Calls.KeepUsers,
		"calls.push":             []any{push.WebPushKey, push.Hosts, push.APNs.KeyID, push.APNs.TeamID, push.APNs.Topic, push.FCM.CredentialsFile != ""},
		"auth.oidc":              []string{oidc.Issuer, oidc.ClientID, oidc.UserClaim, oidc.ClientSecret},
		"auth.passkeys":          c.Auth.Passkeys,
		"console":                c.Console,
		"recording.storage.key":  rec.Storage.Key,
		"recording.max_duration": rec.MaxDuration,
		"recording.regions":      rec.Regions,
		"recording.consent":      rec.Consent,
		"recording.rooms":        rec.Rooms,
		"recording.anyone":       rec.Anyone,
		"recording.keep":         rec.Keep,
		"sessions.store":         c.Sessions.Store,
		"sessions.keep":          c.Sessions.Keep,
	} {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s=%v", key, value))
		all[key] = hex.EncodeToString(sum[:8])
	}
	return all
}
