package stored

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
)

// This file makes and asks for the accounts that nodes store since release 0.4.

const passkeysPage = "https://call.example.org"

// accountSecrets are what the devices of the stored accounts hold.
type accountSecrets struct {
	Laptop, Phone, Operator signIn // The phone was removed.
	Invitation              string // an unused code
}

type signIn struct {
	Token   string `json:"token"`
	Refresh string `json:"refresh_token"`
	Handle  string `json:"handle"` // of the passkey, whose seed is the device's name
}

func decoded[T any](c client, request, jwt, body string) (answer T) {
	c.t.Helper()
	require.NoError(c.t, json.Unmarshal(c.must(request, jwt, body), &answer))
	return answer
}

func (c client) statusOf(request, jwt, body string) int {
	status, _, err := c.send(request, jwt, body)
	require.NoError(c.t, err, request)
	return status
}

// invite returns the code of a new invitation.
func (c client) invite(request, jwt, body string) string {
	_, code, _ := strings.Cut(string(c.must(request, jwt, body)), "#invite=")
	code, _, _ = strings.Cut(code, `"`)
	return code
}

type passkeyOptions struct{ Options json.RawMessage }

// register uses an invitation at the routes below a path.
func (c client) register(routes, code, device string) signIn {
	opened := decoded[passkeyOptions](c, "POST "+routes+"/invitation", "", fmt.Sprintf(`{"code":%q}`, code))
	passkey, made := testpasskey.FromSeed(device, passkeysPage).Register(opened.Options)
	body := fmt.Sprintf(`{"code":%q,"device":%q,"credential":%s}`, code, device, made)
	s := decoded[signIn](c, "POST "+routes+"/register", "", body)
	s.Handle = passkey.Handle
	return s
}

// makeAccounts creates a member with a photo and two devices, of which it removes one, an invitation and an operator.
func makeAccounts(c client) *accountSecrets {
	s := &accountSecrets{Invitation: c.invite("POST /v1/invitations?project=default", adminToken, `{"name":"Erin"}`)}
	s.Laptop = c.register("/v1/sign-in", c.invite("POST /v1/invitations?project=default", adminToken, `{"name":"Dora"}`), "laptop")
	s.Phone = c.register("/v1/sign-in", c.invite("POST /v1/account/links", s.Laptop.Token, ""), "phone")
	c.must("DELETE /v1/devices/phone?lost=true", s.Laptop.Token, "")
	var photo bytes.Buffer
	require.NoError(c.t, png.Encode(&photo, image.NewGray(image.Rect(0, 0, 300, 300))))
	c.must("PUT /v1/users/me/photo", s.Laptop.Token, photo.String())
	code := c.invite("POST /v1/operators", adminToken, `{"name":"Olga","role":"support"}`)
	s.Operator = c.register("/v1/console/sign-in", code, "desk")
	return s
}

func (c client) askAccounts(s accountSecrets, found map[string]any) {
	found["accounts"] = c.admin("GET /v1/accounts?project=default")
	found["operators"] = c.admin("GET /v1/operators")
	code := fmt.Sprintf(`{"code":%q}`, s.Invitation)
	found["invitation"] = decoded[struct{ User, Name string }](c, "POST /v1/sign-in/invitation", "", code)

	refresh := func(routes string, s signIn) int {
		return c.statusOf("POST "+routes+"/refresh", "", fmt.Sprintf(`{"refresh_token":%q}`, s.Refresh))
	}
	passkey := testpasskey.FromSeed("laptop", passkeysPage)
	passkey.RP, passkey.Handle = strings.TrimPrefix(passkeysPage, "https://"), s.Laptop.Handle
	proof := passkey.Get(decoded[passkeyOptions](c, "POST /v1/sign-in/challenge", "", "").Options)
	found["sign-ins"] = map[string]int{
		"token of laptop":     c.statusOf("GET /v1/account", s.Laptop.Token, ""),
		"token of phone":      c.statusOf("GET /v1/account", s.Phone.Token, ""),
		"token of operator":   c.statusOf("GET /v1/console/me", s.Operator.Token, ""),
		"refresh of laptop":   refresh("/v1/sign-in", s.Laptop),
		"refresh of phone":    refresh("/v1/sign-in", s.Phone),
		"refresh of operator": refresh("/v1/console/sign-in", s.Operator),
		"passkey":             c.statusOf("POST /v1/sign-in/passkey", "", fmt.Sprintf(`{"device":"tablet","credential":%s}`, proof)),
	}
	laptop := decoded[signIn](c, "POST /v1/sign-in/refresh", "", fmt.Sprintf(`{"refresh_token":%q}`, s.Laptop.Refresh))
	found["photo"] = digest(c.must("GET /v1/users/dora/photo", laptop.Token, ""))
}
