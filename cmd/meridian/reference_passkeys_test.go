package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file gets the tokens of people who sign in with passkeys, for tokenKinds.

const (
	passkeysOrigin = "https://call.example.org"
	member         = "pia" // is also the ID of her device
)

// register uses the invitation in an answer at the routes below path, and returns the access token.
func (p *accessProbe) register(path, invitation string) string {
	var answer struct {
		URL, Token string
		Invitation struct{ URL string }
		Options    json.RawMessage
	}
	read := func(text string) { require.NoError(p.t, json.Unmarshal([]byte(text), &answer)) }
	read(invitation)
	link, err := url.Parse(cmp.Or(answer.URL, answer.Invitation.URL))
	require.NoError(p.t, err)
	code := strings.TrimPrefix(link.Fragment, "invite=")
	read(p.must("", http.MethodPost, path+"/invitation?"+link.RawQuery, fmt.Sprintf(`{"code":%q}`, code)))
	_, credential := testpasskey.Create(passkeysOrigin, answer.Options)
	read(p.must("", http.MethodPost, path+"/register?"+link.RawQuery, fmt.Sprintf(`{"code":%q,"device":%q,"credential":%s}`, code, member, credential)))
	return answer.Token
}

func (p *accessProbe) signInUser(name string) string {
	return p.register("/v1/sign-in", p.must(p.sign(token.Claims{Grant: backendGrant}), http.MethodPost, "/v1/invitations", fmt.Sprintf(`{"name":%q,"user":%q}`, name, name)))
}

var operatorsMade atomic.Int32

// signInOperator returns the ID and the token of a new operator.
func (p *accessProbe) signInOperator(role, project string) (id, jwt string) {
	id = fmt.Sprintf("operator-%06d", operatorsMade.Add(1))
	return id, p.register("/v1/console/sign-in", p.must(accessAdminToken, http.MethodPost, "/v1/operators", fmt.Sprintf(`{"name":%q,"role":%q,"project":%q}`, id, role, project)))
}

// operatorKind has a role in the probe's project if ofProject is set, and otherwise in all.
func operatorKind(name, role string, ofProject bool) tokenKind {
	return tokenKind{name, func(p *accessProbe) []string {
		var project string
		if ofProject {
			project = token.ProjectOf(p.key).String()
		}
		_, jwt := p.signInOperator(role, project)
		return []string{jwt}
	}}
}

// signedOutTokens returns those of a user and of an administrator who were removed, and of an administrator who got another role.
func (p *accessProbe) signedOutTokens() []string {
	user := p.signInUser("gone")
	p.must(accessAdminToken, http.MethodDelete, "/v1/accounts/gone?project=default", "")
	id, removed := p.signInOperator("administrator", "")
	p.must(accessAdminToken, http.MethodDelete, "/v1/operators/"+id, "")
	id, demoted := p.signInOperator("administrator", "")
	p.must(accessAdminToken, http.MethodPut, "/v1/operators/"+id, `{"role":"support"}`)
	return []string{user, removed, demoted}
}
