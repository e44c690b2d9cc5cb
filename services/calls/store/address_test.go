package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

func TestAddressBelongsToOneUser(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		alert, voip := strings.Repeat("a1", 32), strings.Repeat("b2", 32)
		apns := func(alert, voip string) *user.Address {
			return &user.Address{Service: "apns", Token: alert, VoIPToken: voip}
		}
		web := func(service, endpoint string) *user.Address {
			return &user.Address{Service: service, Endpoint: endpoint}
		}
		for n, c := range []struct {
			first, second *user.Address
			same          bool
		}{
			{apns(alert, voip), apns(alert, ""), true},
			{apns(alert, ""), apns(alert, voip), true},
			{apns(alert, voip), apns("", voip), true},
			{apns(alert, voip), apns(alert, strings.Repeat("c3", 32)), true},
			{apns(strings.ToUpper(alert), voip), apns(alert, ""), true},
			{apns("", voip), apns("", strings.ToUpper(voip)), true},
			{apns(alert, voip), apns(alert+"00", ""), false},
			{web("webpush", "https://push.example.org/a-b"), web("webpush", "https://PUSH.example.org.:443/x/../a%2Db#top"), true},
			{web("webpush", "https://push.example.org/a"), web("unifiedpush", "https://push.example.org/a"), true},
			{web("webpush", "https://push.example.org/a"), web("webpush", "https://push.example.org/A"), false},
			{web("webpush", "https://push.example.org/a?b"), web("webpush", "https://push.example.org/a?c"), false},
		} {
			alice, bob := fmt.Sprint("alice", n), fmt.Sprint("bob", n)
			d.do(Request{Update: &Update{User: alice, Device: "phone", Push: c.first}})
			changed := d.do(Request{Update: &Update{User: bob, Device: "phone", Push: c.second}}).Users
			require.Equal(t, c.same, changed[0].ID == alice, "case %d: the nodes learn that alice has changed", n)
			now := d.do(Request{Users: []string{alice, bob}}).Users
			require.Equal(t, c.same, now[0].Device("phone").Push == nil, "case %d", n)
			require.Equal(t, c.second, now[1].Device("phone").Push)
			for _, id := range []string{alice, bob} {
				d.do(Request{Erase: id})
			}
		}
	})
}
