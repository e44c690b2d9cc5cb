package test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const passkeysPage = "https://call.example.org"

func withPasskeys(c *node.Config) { c.Auth.Passkeys.URL = passkeysPage }

// signedIn is a device with a passkey.
type signedIn struct {
	account.Tokens
	passkey *testpasskey.Passkey
	project string
}

// succeeds sends a request that has to succeed, and decodes its answer.
func succeeds[T any](t *testing.T, n *testNode, jwt, method, path string, body any) (answer T) {
	t.Helper()
	require.NoError(t, n.apiClient(jwt).Call(t.Context(), method, path, body, &answer))
	return answer
}

// refusalCode returns the code with which the calls API refuses a request, or nothing.
func (n *testNode) refusalCode(t *testing.T, jwt, method, path string, body any) string {
	t.Helper()
	res, err := n.apiClient(jwt).Do(t.Context(), method, path, body)
	require.NoError(t, err)
	var refusal struct{ Code string }
	if res.Status >= 300 {
		require.NoError(t, json.Unmarshal(res.Body, &refusal))
	}
	return refusal.Code
}

type passkeyOptions struct{ Options json.RawMessage }

func (n *testNode) takeInvitation(t *testing.T, link account.Link, project, device string) *signedIn {
	t.Helper()
	_, code, _ := strings.Cut(link.URL, "#invite=")
	opened := succeeds[passkeyOptions](t, n, "", "POST", "/v1/sign-in/invitation?project="+project, map[string]any{"code": code})
	passkey, made := testpasskey.Create(passkeysPage, opened.Options)
	body := map[string]any{"code": code, "credential": made, "device": device, "device_name": "Chromium"}
	return &signedIn{succeeds[account.Tokens](t, n, "", "POST", "/v1/sign-in/register?project="+project, body), passkey, project}
}

func (n *testNode) inviteMember(t *testing.T, project, invitee, device string) *signedIn {
	t.Helper()
	var link account.Link
	require.Eventually(t, func() bool {
		return n.apiClient(testAdminToken).Call(t.Context(), "POST", "/v1/invitations?project="+project, invitee, &link) == nil
	}, patience(t), 100*time.Millisecond)
	return n.takeInvitation(t, link, project, device)
}

func (d *signedIn) proof(t *testing.T, n *testNode, project string) map[string]any {
	asked := succeeds[passkeyOptions](t, n, "", "POST", "/v1/sign-in/challenge?project="+project, nil)
	return map[string]any{"credential": d.passkey.Get(asked.Options), "device": d.Device}
}

func (d *signedIn) refresh(t *testing.T, n *testNode) error {
	return n.apiClient("").Call(t.Context(), "POST", "/v1/sign-in/refresh", map[string]any{"refresh_token": d.Refresh}, &d.Tokens)
}

// inbox opens the device's inbox, and returns a function that waits for the code with which it is closed.
func (d *signedIn) inbox(t *testing.T, n *testNode) func() websocket.StatusCode {
	conn, _, err := websocket.Dial(t.Context(), n.url+"/v1/inbox?device="+d.Device+"&access_token="+d.Token, nil)
	require.NoError(t, err)
	closed := make(chan websocket.StatusCode, 1)
	go func() {
		for err == nil {
			_, _, err = conn.Read(t.Context())
		}
		closed <- websocket.CloseStatus(err)
	}()
	t.Cleanup(func() { _ = conn.CloseNow() })
	return func() websocket.StatusCode {
		select {
		case code := <-closed:
			return code
		case <-time.After(patience(t)):
			return 0
		}
	}
}

func TestRemovedDeviceIsOutEverywhere(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, withPasskeys, backupRegions...)
		us, eu, ap := nodes[0], nodes[1], nodes[2]
		phone, bob := us.inviteMember(t, "default", `{"name":"Alice"}`, "phone"), eu.inviteMember(t, "default", `{"name":"Bob"}`, "phone")
		laptop := ap.takeInvitation(t, succeeds[account.Link](t, eu, phone.Token, "POST", "/v1/account/links", nil), "default", "laptop")

		push := `{"service":"webpush","endpoint":"https://fcm.googleapis.com/fcm/send/x","keys":{"auth":"BTBZMqHH6r4Tts7J_aSIgg",
			"p256dh":"BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"}}` // RFC 8291 §5
		require.Empty(t, us.refusalCode(t, phone.Token, "PUT", "/v1/devices/phone", push))
		for _, route := range []string{"PUT /v1/devices/other", "GET /v1/inbox?device=other", "POST /v1/calls?device=other", "POST /v1/meeting/join?device=other"} {
			method, path, _ := strings.Cut(route, " ")
			require.Equal(t, "forbidden", us.refusalCode(t, phone.Token, method, path, nil), route)
		}
		var inboxes []func() websocket.StatusCode
		for _, n := range nodes {
			inboxes = append(inboxes, phone.inbox(t, n))
		}
		bob.inbox(t, eu)
		c := succeeds[callAnswer](t, us, phone.Token, "POST", "/v1/calls", `{"to":["bob"]}`)
		alice := joinWith(t, us, c.Token, "alice", personOptions{silent: true})
		require.Equal(t, "Alice", alice.LocalParticipant.Name())
		require.Empty(t, eu.refusalCode(t, bob.Token, "POST", "/v1/calls/"+c.ID+"/accept", nil))

		began := time.Now()
		require.Empty(t, ap.refusalCode(t, laptop.Token, "DELETE", "/v1/devices/phone?lost=true", nil))
		for i, n := range nodes {
			require.EqualValues(t, 4403, inboxes[i]())
			require.Equal(t, "signed_out", n.refusalCode(t, phone.Token, "GET", "/v1/calls?live=true", nil))
			require.Contains(t, n.mayJoin(t, c.Token), "revoked")
		}
		select {
		case <-alice.left:
		case <-time.After(patience(t)):
		}
		t.Log("out after", time.Since(began))
		require.Less(t, time.Since(began), 2*time.Second, "in virtual time")

		require.Equal(t, "ended", succeeds[struct{ State string }](t, eu, bob.Token, "GET", "/v1/calls/"+c.ID, nil).State)
		require.NotContains(t, succeeds[string](t, eu, laptop.Token, "GET", "/v1/users/me/export", nil), "fcm/send")
		require.ErrorContains(t, phone.refresh(t, eu), "signed out")
		phone.Device = "other"
		require.EqualValues(t, 4403, phone.inbox(t, eu)())

		t.Log("the phone is found, and signs in again with its passkey")
		phone.Device = "phone"
		phone.Tokens = succeeds[account.Tokens](t, us, "", "POST", "/v1/sign-in/passkey", phone.proof(t, ap, "default"))
		require.Empty(t, eu.refusalCode(t, phone.Token, "PUT", "/v1/devices/phone", push))
		require.Len(t, succeeds[account.View](t, us, phone.Token, "GET", "/v1/account", nil).Devices, 2)
	})
}

func TestSignInOutlastsAMonthARestartAndARestore(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const year = 365 * 24 * time.Hour
		ca, err := meshnet.NewCA("lasting mesh", year)
		require.NoError(t, err)
		nodes := startMeshWith(t, func(c *node.Config) {
			withPasskeys(c)
			cert, key, err := ca.Issue(c.ID, year)
			require.NoError(t, err)
			for name, content := range map[string][]byte{c.Mesh.CAFile: ca.CertPEM(), c.Mesh.CertFile: cert, c.Mesh.KeyFile: key} {
				require.NoError(t, os.WriteFile(name, content, 0o600))
			}
		}, backupRegions...)
		alice, bob := nodes[0].inviteMember(t, "default", `{"name":"Alice"}`, "phone"), nodes[1].inviteMember(t, "default", `{"name":"Bob"}`, "phone")
		require.Empty(t, nodes[2].refusalCode(t, bob.Token, "DELETE", "/v1/devices/phone?lost=true", nil))
		archive, _ := nodes[0].fetchBackup(t, func() {})
		works := func() {
			t.Helper()
			for _, n := range nodes {
				require.Eventually(t, func() bool { return alice.refresh(t, n) == nil }, patience(t), 100*time.Millisecond)
				require.Equal(t, "Alice", succeeds[struct{ Name string }](t, n, alice.Token, "GET", "/v1/users/me", nil).Name)
				require.ErrorContains(t, bob.refresh(t, n), "signed out")
			}
		}
		works()
		kill(t, nodes...)
		time.Sleep(31 * 24 * time.Hour)
		for i, n := range nodes {
			nodes[i] = runNode(t, n.cfg)
		}
		require.Eventually(t, func() bool {
			status, _ := nodes[0].ask(t, alice.Token, "GET", "/v1/account", "")
			return status == http.StatusUnauthorized
		}, patience(t), 100*time.Millisecond, "the access token has expired")
		works()
		kill(t, nodes...)
		nodes = restoreMesh(t, archive, withPasskeys) // It lacks six rotations of the refresh token.
		works()
	})
}

func TestMembersOfAProject(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, withPasskeys, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		stranger := us.inviteMember(t, "default", `{"name":"Alina"}`, "phone")
		shop := us.newApplication(t, "shop")
		require.Equal(t, "passkeys_off", us.refusalCode(t, testAdminToken, "POST", "/v1/invitations?project=shop", `{"name":"Alice"}`))
		us.asOperator(t, "PATCH", "/v1/projects/shop", `{"settings":{"passkeys":{"url":"`+passkeysPage+`"}}}`)
		alice, bob := us.inviteMember(t, "shop", `{"name":"Alice"}`, "phone"), eu.inviteMember(t, "shop", `{"name":"Bob"}`, "phone")
		require.Equal(t, "no_passkey", us.refusalCode(t, "", "POST", "/v1/sign-in/passkey?project=shop", stranger.proof(t, us, "shop")))
		require.NoError(t, alice.refresh(t, eu))

		ofBackend := shop.sign(t, token.Claims{Identity: "alex"})
		require.Empty(t, us.refusalCode(t, ofBackend, "PUT", "/v1/users/me", `{"name":"Alex"}`))
		require.Equal(t, "exists", us.refusalCode(t, testAdminToken, "POST", "/v1/invitations?project=shop", `{"name":"Alex"}`), "a namesake")
		var picture bytes.Buffer
		require.NoError(t, png.Encode(&picture, image.NewGray(image.Rect(0, 0, 300, 200))))
		require.Empty(t, us.refusalCode(t, alice.Token, "PUT", "/v1/users/me/photo", picture.Bytes()))
		status, _ := us.ask(t, alice.Token, "PUT", "/v1/users/me/photo", `<svg onload="alert(1)"/>`)
		require.Equal(t, http.StatusUnsupportedMediaType, status)
		unsent, sender := io.Pipe() // A photo of 50 MB is refused before any of it is sent.
		defer sender.Close()
		req, _ := http.NewRequestWithContext(t.Context(), "PUT", us.http()+"/v1/users/me/photo", unsent)
		req.Header.Set("Authorization", "Bearer "+alice.Token)
		req.ContentLength = 50 << 20
		res, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, http.StatusRequestEntityTooLarge, res.StatusCode)
		sees := func(jwt string) string {
			var members store.Members
			_ = eu.apiClient(jwt).Get(t.Context(), "/v1/members", &members)
			found := succeeds[store.Found](t, eu, jwt, "GET", "/v1/users?name=al", nil)
			return fmt.Sprint(len(members.Users), found.Users, cmp.Or(eu.refusalCode(t, jwt, "GET", "/v1/users/alice/photo", nil), "photo"))
		}
		require.Equal(t, "1 [{alice Alice}]photo", sees(bob.Token))
		require.Equal(t, "0 []no_photo", sees(ofBackend))
		require.Equal(t, "0 []no_photo", sees(stranger.Token))
		require.Empty(t, us.refusalCode(t, alice.Token, "PUT", "/v1/users/me", `{"unlisted":true}`))
		require.Equal(t, "0 []no_photo", sees(bob.Token))
		require.Empty(t, us.refusalCode(t, alice.Token, "PUT", "/v1/users/me", `{"contacts":["bob"]}`))

		t.Log("Alice has lost everything")
		require.NotContains(t, succeeds[string](t, eu, bob.Token, "GET", "/v1/presence?of=alice", nil), "keys_changed_at")
		again := eu.inviteMember(t, "shop", `{"name":"Alice","replace":true}`, "tablet")
		require.Contains(t, succeeds[string](t, eu, bob.Token, "GET", "/v1/presence?of=alice", nil), "keys_changed_at")
		require.Equal(t, "signed_out", us.refusalCode(t, alice.Token, "GET", "/v1/account", nil))

		export := succeeds[struct {
			Account account.View
			Photo   []byte
		}](t, us, again.Token, "GET", "/v1/users/me/export", nil)
		require.Equal(t, "tablet", export.Account.Devices[0].ID)
		require.Equal(t, "image/jpeg", http.DetectContentType(export.Photo))
		receipt := succeeds[struct{ Erased store.Erased }](t, us, again.Token, "DELETE", "/v1/users/me", nil)
		require.Equal(t, []int{1, 1}, []int{receipt.Erased.Accounts, receipt.Erased.Photos})
		require.Equal(t, "signed_out", eu.refusalCode(t, again.Token, "GET", "/v1/users/me", nil))
		var rows strings.Builder
		for _, n := range nodes {
			_, _ = sqldb.Dump(t.Context(), new(n.cfg.Stores()).Database(), true, &rows) // One of them has the file.
		}
		require.Contains(t, rows.String(), "Bob")
		require.NotContains(t, strings.ToLower(rows.String()), "alice")
	})
}
