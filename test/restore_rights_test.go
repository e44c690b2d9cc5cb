package test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// rights is a mesh with a backup, after which one right of each kind was withdrawn.
type rights struct {
	nodes         []*testNode
	archive       []byte
	phone, laptop *signedIn // of Alice; the laptop's passkey is removed
	bob           *signedIn // deleted
	olga, eve     *signedIn // operators; Eve is removed
	kept, gone    struct{ ID, Code string }
	watch         struct{ ID, Code string }
	host          string   // a token that makes links to watch
	erased        string   // the token of a user who was erased before the backup
	signedOut     []string // tokens of Dora's lost devices: one that the backup has, and a later one
}

func (n *testNode) inviteOperator(t *testing.T, name string) *signedIn {
	body := map[string]any{"name": name, "role": "administrator"}
	link := succeeds[api.InvitedOperator](t, n, testAdminToken, "POST", "/v1/operators", body).Invitation
	_, code, _ := strings.Cut(link.URL, "#invite=")
	opened := succeeds[passkeyOptions](t, n, "", "POST", "/v1/console/sign-in/invitation", map[string]any{"code": code})
	passkey, made := testpasskey.Create(passkeysPage, opened.Options)
	body = map[string]any{"code": code, "credential": made, "device": "desk"}
	tokens := succeeds[account.Tokens](t, n, "", "POST", "/v1/console/sign-in/register", body)
	return &signedIn{Tokens: tokens, passkey: passkey}
}

// signsIn returns the code with which a passkey is refused at a route, or nothing.
func (d *signedIn) signsIn(t *testing.T, n *testNode, route string) string {
	asked := succeeds[passkeyOptions](t, n, "", "POST", route+"/challenge", nil)
	proof := map[string]any{"credential": d.passkey.Get(asked.Options), "device": d.Device + "-again"}
	return n.refusalCode(t, "", "POST", route+"/passkey", proof)
}

func withdrawRightsAfterABackup(t *testing.T) *rights {
	r := &rights{nodes: startMeshWith(t, withPasskeys, backupRegions...)}
	n := r.nodes[0]
	r.phone = n.inviteMember(t, "default", `{"name":"Alice"}`, "phone")
	r.bob = n.inviteMember(t, "default", `{"name":"Bob"}`, "phone")
	link := succeeds[account.Link](t, n, r.phone.Token, "POST", "/v1/account/links", nil)
	r.laptop = n.takeInvitation(t, link, "default", "laptop")
	r.olga, r.eve = n.inviteOperator(t, "Olga"), n.inviteOperator(t, "Eve")
	r.kept = succeeds[struct{ ID, Code string }](t, n, r.phone.Token, "POST", "/v1/links", "{}")
	r.gone = succeeds[struct{ ID, Code string }](t, n, r.phone.Token, "POST", "/v1/links", "{}")
	var err error
	host := token.Claims{Grant: token.Grant{RoomAdmin: true, RoomRecord: true, Room: "stage"}}
	r.host, err = token.Mint(testKey, testSecret, host, time.Hour, time.Now())
	require.NoError(t, err)
	r.watch = succeeds[struct{ ID, Code string }](t, n, r.host, "POST", "/v1/broadcasts", "{}")
	succeeds[any](t, n, userToken(t, "spam"), "PUT", "/v1/users/me", `{"name":"Spam"}`)
	succeeds[any](t, n, r.phone.Token, "PUT", "/v1/users/me", `{"contacts":["bob","spam"]}`)
	join(t, n, "lobby", "visitor", personOptions{silent: true}).Disconnect()
	absent := &livekit.RoomParticipantIdentity{Room: "r", Identity: "visitor"}
	_, err = n.roomService().RemoveParticipant(t.Context(), absent)
	require.Error(t, err)
	time.Sleep(3 * time.Second)
	require.Contains(t, n.asOperator(t, "GET", "/v1/audit", ""), "visitor")
	require.NotEmpty(t, n.storedTimelines(t, "lobby"))
	r.erased = userToken(t, "carl")
	succeeds[any](t, n, r.erased, "PUT", "/v1/users/me", "")
	time.Sleep(2 * time.Second)
	require.Empty(t, n.refusalCode(t, r.erased, "DELETE", "/v1/users/me", nil))
	useDevice := func(device string) {
		dora := userToken(t, "dora")
		r.signedOut = append(r.signedOut, dora)
		inbox, _, err := websocket.Dial(t.Context(), n.url+"/v1/inbox?device="+device+"&access_token="+dora, nil)
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.NoError(t, inbox.CloseNow())
	}
	useDevice("watch")
	r.archive, _ = n.fetchBackup(t, func() {})

	useDevice("tablet")
	backend := backendClock(0).mint(t, "", token.Grant{RoomCreate: true})
	for _, device := range []string{"watch", "tablet"} {
		require.Empty(t, n.refusalCode(t, backend, "DELETE", "/v1/devices/"+device+"?user=dora", nil))
	}
	for _, device := range succeeds[account.View](t, n, r.phone.Token, "GET", "/v1/account", nil).Devices {
		if device.ID == "laptop" {
			require.Empty(t, n.refusalCode(t, r.phone.Token, "DELETE", "/v1/account/passkeys/"+device.Passkey, nil))
		}
	}
	require.Empty(t, n.refusalCode(t, testAdminToken, "DELETE", "/v1/users/bob?project=default", nil))
	require.Empty(t, n.refusalCode(t, testAdminToken, "DELETE", "/v1/users/visitor?project=default", nil))
	require.Empty(t, n.refusalCode(t, r.phone.Token, "DELETE", "/v1/links/"+r.gone.ID, nil))
	require.Empty(t, n.refusalCode(t, r.host, "DELETE", "/v1/broadcasts/"+r.watch.ID, nil))
	require.Empty(t, n.refusalCode(t, r.phone.Token, "PUT", "/v1/users/me", `{"blocked":["spam"]}`))
	require.Empty(t, n.refusalCode(t, r.eve.Token, "GET", "/v1/operators", nil))
	n.asOperator(t, "DELETE", "/v1/operators/eve", "")
	return r
}

func (r *rights) awaitDatabase(t *testing.T, n *testNode) {
	require.Eventually(t, func() bool {
		_ = r.phone.refresh(t, n) // A restore ends its access token.
		status, _ := n.ask(t, r.phone.Token, "GET", "/v1/account", "")
		return status == http.StatusOK
	}, patience(t), 100*time.Millisecond)
}

// olgaIsHeld checks that the operator who was not removed needs a confirmation, and no more.
func (r *rights) olgaIsHeld(t *testing.T, n *testNode) {
	require.Equal(t, "forbidden", r.olga.signsIn(t, n, "/v1/console/sign-in"))
	refresh := map[string]any{"refresh_token": r.olga.Refresh}
	require.Equal(t, "signed_out", n.refusalCode(t, "", "POST", "/v1/console/sign-in/refresh", refresh))
	n.asOperator(t, "PUT", "/v1/operators/olga", `{"role":"administrator"}`)
	require.Empty(t, r.olga.signsIn(t, n, "/v1/console/sign-in"))
}

// restoreDatabase puts a backup's database into a mesh that runs.
func restoreDatabase(t *testing.T, nodes []*testNode, archive []byte) {
	m, err := backup.Verify(bytes.NewReader(archive), "")
	require.NoError(t, err)
	for i, n := range nodes {
		if stores := n.cfg.Stores(); n.cfg.ID == m.Database.Node {
			kill(t, n)
			_, err := backup.Restore(t.Context(), bytes.NewReader(archive), &stores, backup.Parts{Database: true})
			require.NoError(t, err)
			nodes[i] = runReady(t, n.cfg)
		}
	}
	time.Sleep(15 * time.Second)
}

func TestRestoredDatabaseBringsBackNoRightThatANodeKnowsToBeWithdrawn(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		r := withdrawRightsAfterABackup(t)
		restoreDatabase(t, r.nodes, r.archive)
		for _, n := range r.nodes {
			r.awaitDatabase(t, n)
			assert.Empty(t, r.phone.signsIn(t, n, "/v1/sign-in"))
			assert.Equal(t, "no_passkey", r.laptop.signsIn(t, n, "/v1/sign-in"))
			_, devices := n.ask(t, r.phone.Token, "GET", "/v1/account", "")
			assert.NotContains(t, devices, "laptop")
			assert.Equal(t, "no_passkey", r.bob.signsIn(t, n, "/v1/sign-in"))
			assert.NotContains(t, n.asOperator(t, "GET", "/v1/operators", ""), "Eve")
			_, links := n.ask(t, r.phone.Token, "GET", "/v1/links", "")
			assert.Contains(t, links, r.kept.ID)
			assert.NotContains(t, links, r.gone.ID)
			_, links = n.ask(t, r.host, "GET", "/v1/broadcasts", "")
			assert.NotContains(t, links, r.watch.ID)
			_, me := n.ask(t, r.phone.Token, "GET", "/v1/users/me", "")
			assert.Contains(t, me, `"contacts":["spam"],"blocked":["spam"]`)
			assert.NotContains(t, n.asOperator(t, "GET", "/v1/audit", ""), "visitor")
			assert.Empty(t, n.storedTimelines(t, "lobby"))
			assert.Equal(t, "unauthorized", n.refusalCode(t, r.olga.Token, "GET", "/v1/operators", nil), "she is held")
			backend := backendClock(0).mint(t, "", token.Grant{RoomCreate: true})
			assert.Equal(t, "no_user", n.refusalCode(t, backend, "GET", "/v1/users/bob/export", nil))
			for _, ended := range r.signedOut {
				assert.Equal(t, "unauthorized", n.refusalCode(t, ended, "GET", "/v1/users/me", nil))
			}
			status, dora := n.ask(t, userToken(t, "dora"), "GET", "/v1/users/me", "")
			assert.Equal(t, http.StatusOK, status)
			assert.Contains(t, dora, `"devices":[]`)
			assert.Equal(t, "no_user", n.refusalCode(t, userToken(t, "spam"), "POST", "/v1/calls", `{"to":["alice"]}`))
		}
		r.olgaIsHeld(t, r.nodes[1])
	})
}

func TestRestoreKeepsTheAuditLogAndEndsTheSignInsThatItLacks(t *testing.T) {
	testneed.SlowWithRace(t)
	t.Run("one node", func(t *testing.T) { restoreAfterASignIn(t, backupRegions[:1]) })
	t.Run("several", func(t *testing.T) { restoreAfterASignIn(t, backupRegions) })
}

func restoreAfterASignIn(t *testing.T, regions []mesh.Region) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, withPasskeys, regions...)
		alice := nodes[0].inviteMember(t, "default", `{"name":"Alice"}`, "phone")
		time.Sleep(10 * time.Second)
		archive, _ := nodes[0].fetchBackup(t, func() {})
		bob := nodes[len(nodes)/2].inviteMember(t, "default", `{"name":"Bob"}`, "phone")
		time.Sleep(5 * time.Second)
		restoreDatabase(t, nodes, archive)
		time.Sleep(time.Minute)
		for _, n := range nodes {
			assert.Equal(t, "unauthorized", n.refusalCode(t, bob.Token, "GET", "/v1/users/me", nil))
			assert.ErrorContains(t, bob.refresh(t, n), "signed out")
			require.NoError(t, alice.refresh(t, n))
			assert.Empty(t, n.refusalCode(t, alice.Token, "GET", "/v1/users/me", nil))
		}
		log := nodes[len(nodes)-1].asOperator(t, "GET", "/v1/audit?limit=200", "")
		assert.Contains(t, log, "user/bob")
		assert.Equal(t, 1, strings.Count(log, "database.replace"))
	})
}

func TestRestoredLinksLackWhatWasTakenFromThem(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		type link struct {
			ID, Admission string
			Hosts         []string
		}
		nodes, alice := startMeshWith(t, withPasskeys, backupRegions...), userToken(t, "alice")
		n := nodes[0]
		create := func(terms string) string { return succeeds[link](t, n, alice, "POST", "/v1/links", terms).ID }
		change := func(id, rules string) link { return succeeds[link](t, n, alice, "PUT", "/v1/links/"+id, rules) }
		withdraw := func(id string) { require.Empty(t, n.refusalCode(t, alice, "DELETE", "/v1/links/"+id, nil)) }
		team, last := create(`{"hosts":["back","bob","eve","mal"],"admission":"anybody"}`), create("{}")
		change(team, `{"hosts":{"remove":["back"]},"admission":"hosts"}`)
		require.Contains(t, change(team, `{"hosts":{"add":["back"]},"admission":"anybody"}`).Hosts, "back")
		archive, _ := n.fetchBackup(t, func() {})

		change(team, `{"hosts":{"remove":["eve"]}}`)
		change(team, `{"hosts":["back","bob"],"admission":"users"}`)
		for range 100 {
			withdraw(create("{}"))
		}
		withdraw(last)
		restoreDatabase(t, nodes, archive)
		for _, n = range nodes {
			links := succeeds[struct{ Links []link }](t, n, alice, "GET", "/v1/links", nil).Links
			assert.Equal(t, []link{{team, "users", []string{"back", "bob"}}}, links)
		}
		require.Equal(t, link{team, "anybody", []string{"back", "bob", "eve"}},
			change(team, `{"hosts":{"add":["eve"]},"admission":"anybody"}`))

		t.Log("mal takes none of the 50 places, and whoever withdraws too much can only withdraw")
		others := func(round int) string {
			ids := make([]string, 47)
			for i := range ids {
				ids[i] = fmt.Sprintf(`"%d-%d"`, round, i)
			}
			return "[" + strings.Join(ids, ",") + "]"
		}
		require.Len(t, change(team, `{"hosts":{"add":`+others(0)+`}}`).Hosts, 50)
		for round := range 22 {
			change(team, `{"hosts":`+others(round+1)+`}`)
		}
		require.Equal(t, "too_many", n.refusalCode(t, alice, "POST", "/v1/links", "{}"))
		require.Equal(t, "too_many", n.refusalCode(t, alice, "PUT", "/v1/links/"+team, `{"hosts":["new"]}`))
		require.Empty(t, change(team, `{"hosts":[]}`).Hosts)
		withdraw(team)
	})
}

func TestTotalLossListsWhatComesBackAndHoldsOperators(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		r := withdrawRightsAfterABackup(t)
		kill(t, r.nodes...)
		n, said := restoreOnNewMachine(t, r.archive, "us-west", withPasskeys)
		for _, text := range []string{
			"2 accounts of users with 3 passkeys", "2 meeting links and 1 links to watch", "meridian operators confirm",
			"eve (Eve), administrator, 1 passkeys", "olga (Olga)",
		} {
			require.Contains(t, said, text)
		}
		r.awaitDatabase(t, n)
		require.Empty(t, r.phone.signsIn(t, n, "/v1/sign-in"))
		time.Sleep(5 * time.Second)
		status, _ := n.ask(t, r.erased, "GET", "/v1/users/me", "")
		require.Equal(t, http.StatusUnauthorized, status)
		require.Equal(t, "forbidden", r.eve.signsIn(t, n, "/v1/console/sign-in"))
		require.Equal(t, "unauthorized", n.refusalCode(t, r.eve.Token, "GET", "/v1/operators", nil), "not expired")
		r.olgaIsHeld(t, n)
	})
}
