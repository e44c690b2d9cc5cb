package test

import (
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/account"
)

// This file has the limits on sign-ins and sign-outs. Past its limit, a list of sign-outs ends more, and never less.

// laterSignOuts signs out a phone, and then n other devices. Its error is that a laptop's earlier token has ended.
func laterSignOuts(m *limitMesh) limitTrial {
	return limitTrial{works: func() {}, size: func(n int) error {
		user := fmt.Sprint("user-", n)
		jwt := m.user(user)
		time.Sleep(2 * time.Second)
		for _, device := range append([]string{"phone"}, numbered("other", n)...) {
			err := m.call(m.here, m.backend(), "DELETE /v1/devices/"+device+"?user="+user, nil, nil)
			require.ErrorContains(m.t, err, "no_device", "which is signed out all the same")
		}
		require.False(m.t, m.opensInbox(jwt, "phone"))
		if !m.opensInbox(jwt, "laptop") {
			return errors.New("the laptop is signed out")
		}
		return nil
	}}
}

// tokensOfALostPhone signs out a phone that has used n tokens. Its error is that of a laptop's earlier token.
func tokensOfALostPhone(m *limitMesh) limitTrial {
	return limitTrial{works: func() {}, size: func(n int) error {
		user := fmt.Sprint("user-", n)
		laptop, stolen := m.user(user), make([]string, n)
		require.True(m.t, m.opensInbox(laptop, "laptop"))
		for i := range stolen {
			stolen[i] = m.user(user)
			require.True(m.t, m.opensInbox(stolen[i], "phone"))
		}
		m.must(m.here, m.backend(), "DELETE /v1/devices/phone?user="+user, nil)
		time.Sleep(2 * time.Second)
		for _, jwt := range stolen {
			require.ErrorContains(m.t, m.call(m.there, jwt, "GET /v1/calls", nil, nil), "unauthorized")
		}
		return m.call(m.there, laptop, "GET /v1/calls", nil, nil)
	}}
}

func signInsOfAnAccount(m *limitMesh) limitTrial {
	member := m.here.inviteMember(m.t, "shop", `{"name":"Alice"}`, "phone")
	var latest account.Tokens
	return limitTrial{
		add: func(i int) error {
			n, _ := onBothNodes(m, i)
			return m.call(n, "", "POST /v1/sign-in/passkey?project=shop", member.proof(m.t, n, "shop"), &latest)
		},
		end:   func(int) { time.Sleep(6*time.Minute + time.Second) },
		works: func() { m.must(m.there, latest.Token, "GET /v1/account", nil) },
	}
}

var _ = stateLimits(
	statedLimit{
		page: "apps/calls.md", says: "A sign-out that 100 later ones have followed", max: 99, cause: "signed out",
		patience: time.Minute, start: laterSignOuts,
	},
	statedLimit{
		page: "apps/calls.md", says: "more than 32 unexpired tokens", max: 32, cause: "unauthorized",
		patience: 2 * time.Minute, start: tokensOfALostPhone,
	},
	statedLimit{
		page: "apps/accounts.md", says: "sign in 16 times in six minutes", cause: "16 times",
		max: 15, start: signInsOfAnAccount, // after the one that makes the account
	},
)
