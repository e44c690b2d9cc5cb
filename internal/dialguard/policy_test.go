package dialguard

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// No address is dialed: the test only asks the policy.
func TestPolicy(t *testing.T) {
	for _, c := range []struct {
		addresses      []string
		others, itsOwn bool
	}{
		{[]string{"203.0.113.7", "2001:db8::7", "64:ff9b::cb00:7107"}, true, true},
		{[]string{"10.0.0.7", "172.16.0.7", "192.168.0.7", "100.64.0.7", "fd00::7", "::ffff:10.0.0.7"}, false, true},
		{[]string{
			"127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1", "64:ff9b::7f00:1", "::127.0.0.1", "0.0.0.0", "::",
			"169.254.169.254", "::ffff:169.254.169.254", "fe80::1%eth0", "224.0.0.1", "ff02::1", "255.255.255.255",
			"fd00:ec2::254", "100.100.100.200", "168.63.129.16", "192.0.0.192",
		}, false, false},
	} {
		for _, text := range c.addresses {
			a := netip.MustParseAddr(text)
			assert.Equal(t, c.others, For("shop", nil).Allows(a), text)
			assert.Equal(t, c.itsOwn, For(mesh.DefaultProject, nil).Allows(a), text)
			assert.Equal(t, !c.itsOwn, For(mesh.DefaultProject, nil).Refuses(text), text)
			plain := mesh.PlainAddr(a)
			assert.True(t, For("shop", []netip.Prefix{netip.PrefixFrom(plain, plain.BitLen())}).Allows(a), text)
		}
	}
	assert.True(t, Policy{Private: true}.Refuses("LocalHost"))
	assert.False(t, Policy{}.Refuses("camera.example.org"))
}

// recorder is a transport that sends nothing.
type recorder struct{ hosts []string }

func (r *recorder) RoundTrip(q *http.Request) (*http.Response, error) {
	r.hosts = append(r.hosts, q.URL.Host)
	return nil, http.ErrNotSupported
}

func TestProxyIsNoWayAroundTheGuard(t *testing.T) {
	var direct, proxied recorder
	chooser := &proxyChooser{Only(Policy{}.Allows), func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme == "https" {
			return new(url.URL), nil
		}
		return nil, nil
	}, &direct, &proxied}
	for target, want := range map[string]error{
		"https://10.0.0.7/": ErrPrivate, "https://203.0.113.7/": http.ErrNotSupported, "http://203.0.113.8/": http.ErrNotSupported,
	} {
		_, err := chooser.RoundTrip(httptest.NewRequest(http.MethodGet, target, nil))
		require.ErrorIs(t, err, want, target)
	}
	require.Equal(t, []string{"203.0.113.7"}, proxied.hosts)
	require.Equal(t, []string{"203.0.113.8"}, direct.hosts)
}
