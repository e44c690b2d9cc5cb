package token

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const secret = "0123456789abcdef0123456789abcdef"

var (
	keys = Keys{"key": secret}
	now  = time.Unix(1_800_000_000, 0)
)

func TestMintVerifyRoundTrip(t *testing.T) {
	in := Claims{
		Identity: "alice", Name: "Alice", Metadata: "m", Attributes: map[string]string{"a": "b"}, Kind: "agent",
		KindDetails: []string{"cloud_agent"},
		Grant: Grant{
			RoomJoin: true, Room: "r", CanPublish: new(true), CanSubscribe: new(false),
			CanPublishSources: []string{"camera", "screen_share_audio"}, Hidden: true,
		},
		SIP: json.RawMessage(`{"admin":true}`), RoomConfig: json.RawMessage(`{"emptyTimeout":3}`), RoomPreset: "p", SHA256: "x",
	}
	raw, err := Mint("key", secret, in, time.Hour, now)
	require.NoError(t, err)
	out, err := Verify(keys, raw, now)
	require.NoError(t, err)
	in.APIKey, in.NotBefore, in.Expires = "key", now, now.Add(time.Hour)
	require.Equal(t, in, *out)
	require.Equal(t, in, *out.Clone())

	p := out.Permission()
	require.True(t, p.CanPublish && p.CanPublishData && p.Hidden)
	require.False(t, p.CanSubscribe || p.CanUpdateMetadata)
	require.Equal(t, []mesh.SourceType{mesh.SourceCamera, mesh.SourceScreenShareAudio}, p.CanPublishSources)
}

// A revocation affects tokens by the start of their validity. Those that a node creates from an older one must not escape it.
func TestDerivedTokensKeepTheirStart(t *testing.T) {
	raw, err := Mint("key", secret, Claims{Identity: "alice"}, time.Hour, now)
	require.NoError(t, err)
	for range 2 {
		c, err := Verify(keys, raw, now.Add(time.Minute))
		require.NoError(t, err)
		require.Equal(t, now, c.NotBefore)
		raw, err = Mint("key", secret, c.WithProfile("", "", nil), time.Hour, now.Add(time.Minute))
		require.NoError(t, err)
	}
	old, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"iss": "key", "exp": now.Add(time.Hour).Unix()}).SignedString([]byte(secret))
	require.NoError(t, err)
	c, err := Verify(keys, old, now)
	require.NoError(t, err)
	raw, err = Mint("key", secret, *c, time.Hour, now)
	require.NoError(t, err)
	c, err = Verify(keys, raw, now)
	require.NoError(t, err)
	require.True(t, c.NotBefore.IsZero())
}

func TestVerifyRefuses(t *testing.T) {
	mint := func(key, secret string, ttl time.Duration) string {
		raw, err := Mint(key, secret, Claims{Identity: "a"}, ttl, now)
		require.NoError(t, err)
		return raw
	}
	sign := func(m jwt.SigningMethod, key any, c jwt.MapClaims) string {
		raw, err := jwt.NewWithClaims(m, c).SignedString(key)
		require.NoError(t, err)
		return raw
	}
	good := mint("key", secret, time.Hour)
	for name, tc := range map[string]struct {
		raw  string
		at   time.Time
		want error
		text string
	}{
		"within leeway":   {good, now.Add(time.Hour + 59*time.Second), nil, ""},
		"expired":         {good, now.Add(time.Hour + 61*time.Second), ErrExpired, "invalid token: token is expired: it ended 1m1s ago; this node's clock says 20"},
		"long expired":    {good, now.Add(100 * time.Hour), ErrExpired, "it ended 4 days ago"},
		"clock behind":    {good, now.Add(-59 * time.Second), nil, ""},
		"not yet":         {good, now.Add(-2 * time.Minute), ErrInvalid, "not valid yet: it begins in 2m0s; this node's clock says 20"},
		"other secret":    {mint("key", secret+"x", time.Hour), now, ErrInvalid, "invalid token: signature"},
		"unknown key":     {mint("other", secret, time.Hour), now, ErrUnknownKey, `invalid API key: "other"`},
		"empty":           {"", now, ErrMalformed, "invalid authorization token"},
		"garbage":         {"a.b.c", now, ErrMalformed, "malformed"},
		"many periods":    {strings.Repeat(".", 1000), now, ErrMalformed, "malformed"},
		"oversized":       {strings.Repeat("a", MaxTokenBytes+1), now, ErrMalformed, "at most"},
		"no expiry":       {sign(jwt.SigningMethodHS256, []byte(secret), jwt.MapClaims{"iss": "key"}), now, ErrInvalid, "expiry"},
		"other algorithm": {sign(jwt.SigningMethodHS512, []byte(secret), jwt.MapClaims{"iss": "key", "exp": now.Add(time.Hour).Unix()}), now, ErrInvalid, ""},
		"no algorithm":    {sign(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, jwt.MapClaims{"iss": "key", "exp": now.Add(time.Hour).Unix()}), now, ErrInvalid, ""},
		"long key":        {mint(strings.Repeat("k", 1000), secret, time.Hour), now, ErrUnknownKey, "invalid API key"},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := Verify(keys, tc.raw, tc.at)
			if tc.want == nil {
				require.NoError(t, err)
				return
			}
			require.Nil(t, c)
			require.ErrorIs(t, err, tc.want)
			require.ErrorContains(t, err, tc.text)
			require.Less(t, len(err.Error()), 250)
			require.NotContains(t, err.Error(), secret)
		})
	}
}

func TestVerifyFallsBackToTokenID(t *testing.T) {
	raw, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"iss": "key", "jti": "bob", "exp": now.Add(time.Hour).Unix()}).SignedString([]byte(secret))
	require.NoError(t, err)
	c, err := Verify(keys, raw, now)
	require.NoError(t, err)
	require.Equal(t, mesh.Identity("bob"), c.Identity)
	require.Zero(t, c.Grant)
	require.True(t, c.NotBefore.IsZero())
}

func TestMintRefuses(t *testing.T) {
	_, err := Mint("", secret, Claims{}, 0, now)
	require.Error(t, err)
	_, err = Mint("key", secret, Claims{Metadata: strings.Repeat("m", MaxTokenBytes)}, 0, now)
	require.ErrorContains(t, err, "at most")
	_, err = Mint("key", secret, Claims{RoomConfig: json.RawMessage("{")}, 0, now)
	require.Error(t, err)
}

func TestPermissionDefaults(t *testing.T) {
	p := (&Claims{}).Permission()
	require.Equal(t, mesh.Permission{CanSubscribe: true, CanPublish: true, CanPublishData: true}, p)
	p = (&Claims{Grant: Grant{CanPublish: new(false)}}).Permission()
	require.Equal(t, mesh.Permission{CanSubscribe: true}, p)
	p = (&Claims{Grant: Grant{CanPublish: new(false), CanPublishData: new(true), CanUpdateOwnMetadata: new(true), CanSubscribeMetrics: new(true)}}).Permission()
	require.Equal(t, mesh.Permission{CanSubscribe: true, CanPublishData: true, CanUpdateMetadata: true, CanSubscribeMetrics: true}, p)
	p = (&Claims{Grant: Grant{CanPublishSources: []string{"hologram"}}}).Permission()
	require.False(t, p.CanPublish)
}

// Server SDKs write enumerations in the style of their language, and some claims are written by hand.
func TestNamesOfEnumerationsInAnyForm(t *testing.T) {
	for name, want := range map[string]mesh.SourceType{
		"microphone": mesh.SourceMicrophone, "MICROPHONE": mesh.SourceMicrophone, "Microphone": mesh.SourceMicrophone,
		"screen_share": mesh.SourceScreenShare, "SCREEN_SHARE": mesh.SourceScreenShare, "screenShare": mesh.SourceScreenShare, "Screen-Share": mesh.SourceScreenShare,
		"ScreenShareAudio": mesh.SourceScreenShareAudio, "SCREEN_SHARE_AUDIO": mesh.SourceScreenShareAudio, "Camera": mesh.SourceCamera,
	} {
		p := (&Claims{Grant: Grant{CanPublishSources: []string{name}}}).Permission()
		require.Equal(t, []mesh.SourceType{want}, p.CanPublishSources, name)
		require.True(t, p.CanPublish, name)
	}
	raw, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"iss": "key", "exp": now.Add(time.Hour).Unix(), "identity": "bot", "jti": "4711", "kind": "AGENT", "kindDetails": []string{"CloudAgent"},
	}).SignedString([]byte(secret))
	require.NoError(t, err)
	c, err := Verify(keys, raw, now)
	require.NoError(t, err)
	require.Equal(t, "agent", c.Kind)
	require.Equal(t, []string{"cloud_agent"}, c.KindDetails)
	require.Equal(t, mesh.Identity("bot"), c.Identity)
}

func TestPermit(t *testing.T) {
	for _, p := range []mesh.Permission{
		{},
		{CanSubscribe: true, CanPublish: true, CanPublishSources: []mesh.SourceType{mesh.SourceCamera, mesh.SourceMicrophone}},
		{CanPublishData: true, CanUpdateMetadata: true, CanSubscribeMetrics: true, Hidden: true, Recorder: true, Agent: true},
	} {
		c := Claims{Grant: Grant{RoomJoin: true, Room: "r", CanPublishSources: []string{"hologram"}, Hidden: true}}
		c.Permit(p)
		require.Equal(t, p, c.Permission())
		require.True(t, c.Grant.RoomJoin)
	}
}

func TestKeysValidate(t *testing.T) {
	require.NoError(t, keys.Validate())
	require.Error(t, Keys{}.Validate())
	err := Keys{"": secret, "short": "hunter2"}.Validate()
	require.ErrorContains(t, err, "empty")
	require.ErrorContains(t, err, "short")
	require.NotContains(t, err.Error(), "hunter2")
}

func TestFromRequest(t *testing.T) {
	get := func(target string, h ...string) *http.Request {
		r := httptest.NewRequest(http.MethodGet, target, nil)
		for i := 0; i+1 < len(h); i += 2 {
			r.Header.Set(h[i], h[i+1])
		}
		return r
	}
	form := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(url.Values{"access_token": {"f"}}.Encode()))
	form.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	big := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("x="+strings.Repeat("y", 1<<20)+"&access_token=f"))
	big.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for name, tc := range map[string]struct {
		r    *http.Request
		want string
	}{
		"header":       {get("/", "Authorization", "Bearer abc"), "abc"},
		"header first": {get("/?access_token=q", "Authorization", "bearer abc"), "abc"},
		"query":        {get("/?access_token=q"), "q"},
		"other scheme": {get("/?access_token=q", "Authorization", "Basic abc"), "q"},
		"form":         {form, "f"},
		"big form":     {big, ""},
		"none":         {get("/"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			raw, ok := FromRequest(tc.r)
			require.Equal(t, tc.want, raw)
			require.Equal(t, tc.want != "", ok)
		})
	}
}

func FuzzVerify(f *testing.F) {
	raw, err := Mint("key", secret, Claims{Identity: "a", Grant: Grant{RoomJoin: true, Room: "r"}}, time.Hour, now)
	require.NoError(f, err)
	f.Add(raw)
	f.Add("")
	f.Add("..")
	f.Add("eyJhbGciOiJub25lIn0.eyJpc3MiOiJrZXkifQ.")
	f.Fuzz(func(t *testing.T, s string) {
		c, err := Verify(keys, s, now)
		if (c == nil) == (err == nil) {
			t.Fatal("neither or both of claims and error")
		}
		if c != nil {
			c.Permission()
		}
	})
}

func TestUnknownKeyOfAProjectNamesTheSealKey(t *testing.T) {
	key, made := NewKey("shop")
	raw, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"iss": key}).SignedString([]byte(made))
	require.NoError(t, err)
	_, err = Verify(Keys{}, raw, time.Now())
	require.ErrorIs(t, err, ErrUnknownKey)
	require.ErrorContains(t, err, "projects.seal_key")
}
