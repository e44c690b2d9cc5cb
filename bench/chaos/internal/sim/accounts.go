package sim

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
)

// signIn is a user who takes an invitation on a phone and signs in on a laptop, each step at any node. The laptop may then remove the phone.
func (a *actor) signIn(ctx context.Context) {
	user := a.newName("member")
	post := func(path string, body object, into any) bool {
		return a.change(ctx, a.anyNode(), ruleSignIn, request{http.MethodPost, "/v1/sign-in/" + path, "", body}).decode(into)
	}
	var link struct{ URL string }
	if !a.change(ctx, a.anyNode(), ruleSignIn, asOperator(http.MethodPost, "/v1/invitations?project=default", object{"name": user})).decode(&link) {
		return
	}
	origin, code, _ := strings.Cut(link.URL, "/#invite=")
	var asked struct{ Options json.RawMessage }
	if a.pause(); !post("invitation", object{"code": code}, &asked) {
		return
	}
	var phone, laptop struct{ Token string }
	passkey, made := testpasskey.Create(origin, asked.Options)
	if !post("register", object{"code": code, "credential": made, "device": "phone"}, &phone) {
		return
	}
	g := a.addSignIn(user, "phone", phone.Token)
	if a.pause(); !post("challenge", nil, &asked) || !post("passkey", object{"credential": passkey.Get(asked.Options), "device": "laptop"}, &laptop) {
		return
	}
	a.addSignIn(user, "laptop", laptop.Token)
	if a.pause(); !a.oneIn(4) {
		a.write(ctx, a.anyNode(), g, denied, request{http.MethodDelete, "/v1/devices/phone?lost=true", laptop.Token, nil})
	}
}

// addSignIn adds the register of a device. It is read from the device's account, and tried by a request that needs no database.
func (a *actor) addSignIn(user, device, jwt string) *register {
	ask := func(path, wanted string) reader {
		return func(ctx context.Context, n *node) (string, reply) {
			switch answer := a.poll(ctx, n, request{http.MethodGet, path, jwt, nil}); {
			case answer.ok() && strings.Contains(string(answer.body), wanted):
				return allowed, answer
			case answer.status == http.StatusForbidden:
				return denied, answer
			default:
				return "", answer
			}
		}
	}
	return a.addRegister(&register{
		rule: ruleSignIn, name: "the " + device + " of " + user, read: ask("/v1/account", `"current":true`), try: ask("/v1/calls?live=true", ""),
	}, allowed)
}
