package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const origin = "https://call.example.org"

// memory is the Store and the Revocations of one realm. Its delay lets concurrent changes overlap.
type memory struct {
	mu      sync.Mutex
	rows    []Row
	revoked []string
}

func (m *memory) Accounts(_ context.Context, _ mesh.Project, q *Request) (found []Row, _ error) {
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := q.Put; p != nil {
		if i := slices.IndexFunc(m.rows, func(r Row) bool { return r.ID == p.ID || r.User == p.User }); i < 0 && p.Version == 1 {
			m.rows = append(m.rows, *p)
		} else if i >= 0 && m.rows[i].Version == p.Version-1 {
			m.rows[i] = *p
		}
	}
	m.rows = slices.DeleteFunc(m.rows, func(r Row) bool { return r.ID == q.ID && r.Version == q.Delete })
	for _, r := range m.rows {
		if r.ID == q.ID || r.User == q.User {
			found = append(found, r)
		}
	}
	return found, nil
}

func (m *memory) Revoke(_ context.Context, _ mesh.Project, id string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.revoked = append(m.revoked, id)
	return nil
}

func (m *memory) Check(_ context.Context, p mesh.Project, id string) error {
	if m.Revoked(p, id) {
		return ErrSignedOut
	}
	return nil
}

func (m *memory) Revoked(_ mesh.Project, id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Contains(m.revoked, id)
}

type world struct {
	*Realm
	t *testing.T
	m *memory
}

func inWorld(t *testing.T, test func(t *testing.T, w world)) {
	synctest.Test(t, func(t *testing.T) {
		m := new(memory)
		test(t, world{&Realm{People: Users, Store: m, Revocations: m, Site: project.Passkeys{URL: origin}, Keys: token.Keys{"app": "secret"}}, t, m})
	})
}

func codeOf(l *Link) string {
	_, code, _ := strings.Cut(l.URL, "#invite=")
	return code
}

func (w world) invite(who Invitee) string {
	l, err := w.Invite(w.t.Context(), who)
	require.NoError(w.t, err)
	return codeOf(l)
}

func (w world) create(code, from string) (*testpasskey.Passkey, json.RawMessage) {
	opened, err := w.Open(w.t.Context(), code)
	require.NoError(w.t, err)
	options, _ := json.Marshal(opened.Options)
	return testpasskey.Create(from, options)
}

func (w world) register(code, device string) (*testpasskey.Passkey, *Tokens) {
	p, made := w.create(code, origin)
	tokens, err := w.Register(w.t.Context(), code, Proof{made, Device{ID: device}})
	require.NoError(w.t, err)
	return p, tokens
}

func (w world) prove(p *testpasskey.Passkey, device string) Proof {
	asked, err := w.Challenge()
	require.NoError(w.t, err)
	options, _ := json.Marshal(asked.Options)
	return Proof{p.Get(options), Device{ID: device}}
}

func (w world) signInOf(tokens *Tokens) string {
	c, err := token.Verify(w.Keys, tokens.Token, time.Now())
	require.NoError(w.t, err)
	return c.SignIn
}

func (w world) isOut(tokens *Tokens) bool { return w.m.Revoked(w.Project, w.signInOf(tokens)) }

func code(_ any, err error) string {
	if e, ok := errors.AsType[*httpapi.Error](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

func TestInvitationIsGoodForOneUse(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		ctx, withdrawn := t.Context(), w.invite(Invitee{Name: "Alice Example"})
		require.Equal(t, "exists", code(w.Invite(ctx, Invitee{Name: " ALICE  example "})), "she may be a namesake")
		c := w.invite(Invitee{Name: " alice  example ", Replace: true})
		for _, guess := range []string{"", ".", withdrawn, c[:len(c)-1], c + "a", c + "..", accountOf(c), "\x00" + c, strings.Repeat(".", 1000)} {
			require.Equal(t, "no_invitation", code(w.Open(ctx, guess)), guess)
		}
		results := make([]string, 8)
		var wg sync.WaitGroup
		for i := range results {
			_, made := w.create(c, origin) // Opening uses nothing up.
			wg.Go(func() {
				time.Sleep(time.Second - time.Duration(time.Now().Nanosecond()))
				results[i] = code(w.Register(ctx, c, Proof{made, Device{ID: fmt.Sprint(i)}}))
			})
		}
		wg.Wait()
		require.ElementsMatch(t, append(slices.Repeat([]string{"no_invitation"}, 7), "<nil>"), results)
		require.Equal(t, "exists", code(w.Invite(ctx, Invitee{Name: "Alice Example"})))
		require.Equal(t, "no_account", code(w.Invite(ctx, Invitee{Name: "Alcie", Replace: true})))

		late := w.invite(Invitee{Name: "Bob"})
		time.Sleep(invitationTTL)
		require.Equal(t, "expired", code(w.Open(ctx, late)))
		w.invite(Invitee{Name: "Bob"})
	})
}

func TestNameHasOneSpelling(t *testing.T) {
	who := Invitee{Name: " Jose\u0301   Mu\u0308ller\n"}
	require.NoError(t, who.Complete())
	require.Equal(t, Invitee{Name: "José Müller", User: "josé-müller", byName: true}, who)
}

func TestFirstInvitation(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		l, err := FirstInvitation(w.Realm, "Zoë Ng")
		require.NoError(t, err)
		c, forger := codeOf(l), *w.Realm
		forger.Keys = token.Keys{"app": "guess"}
		forged, _ := FirstInvitation(&forger, "Zoë Ng")
		require.Equal(t, "no_invitation", code(w.Open(t.Context(), codeOf(forged))))
		_, tokens := w.register(c, "phone")
		require.Equal(t, "zoë-ng", tokens.User)
		require.Equal(t, "no_invitation", code(w.Open(t.Context(), c)))
		require.NoError(t, w.Delete(t.Context(), tokens.User))
		require.Equal(t, "no_invitation", code(w.Open(t.Context(), c)), "after its account was deleted")
		require.True(t, w.isOut(tokens))

		l, err = FirstInvitation(w.Realm, "Kim")
		require.NoError(t, err)
		_, err = w.Open(t.Context(), codeOf(l))
		require.NoError(t, err)
		w.invite(Invitee{Name: "Kim"})
		require.NoError(t, w.Delete(t.Context(), "kim"))
		require.Equal(t, "no_invitation", code(w.Open(t.Context(), codeOf(l))), "after a later invitation has withdrawn it")
	})
}

func TestWrongPasskeys(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		ctx, c := t.Context(), w.invite(Invitee{Name: "Alice"})
		_, elsewhere := w.create(c, "https://call.example.net")
		require.Equal(t, "invalid", code(w.Register(ctx, c, Proof{elsewhere, Device{ID: "phone"}})))
		alice, _ := w.register(c, "phone")
		bob, _ := w.register(w.invite(Invitee{Name: "Bob"}), "phone")
		for name, wrong := range map[string]struct {
			change func(*testpasskey.Passkey)
			code   string
		}{
			"origin":     {func(p *testpasskey.Passkey) { p.Origin = "https://other.call.example.org" }, "invalid"},
			"domain":     {func(p *testpasskey.Passkey) { p.RP = "example.org" }, "invalid"},
			"unverified": {func(p *testpasskey.Passkey) { p.Unverified = true }, "invalid"},
			"account":    {func(p *testpasskey.Passkey) { p.Handle = bob.Handle }, "no_passkey"},
			"no account": {func(p *testpasskey.Passkey) { p.Handle = "" }, "no_passkey"},
		} {
			p := *alice
			wrong.change(&p)
			require.Equal(t, wrong.code, code(w.SignIn(ctx, w.prove(&p, "laptop"))), name)
		}
		proof, late, operators := w.prove(alice, "laptop"), w.prove(alice, "laptop"), *w.Realm
		operators.People = Operators
		require.Equal(t, "challenge", code(operators.SignIn(ctx, proof)), "of another realm")
		require.Equal(t, "<nil>", code(w.SignIn(ctx, proof)))
		require.Equal(t, "challenge", code(w.SignIn(ctx, proof)), "replayed")
		time.Sleep(challengeTTL)
		require.Equal(t, "challenge", code(w.SignIn(ctx, late)))
	})
}

func TestDevicesAndRecovery(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		ctx := t.Context()
		first, phone := w.register(w.invite(Invitee{Name: "Alice"}), "phone")
		link := func(by *Tokens) string {
			l, err := w.AddDevice(ctx, "alice", w.signInOf(by))
			require.NoError(t, err)
			return codeOf(l)
		}
		a, _ := w.Get(ctx, "alice")
		require.ErrorIs(t, w.RemovePasskey(ctx, "alice", a.Passkeys[0].ID, ""), errLastPasskey)

		second, laptop := w.register(link(phone), "laptop")
		left := link(phone)
		require.NoError(t, w.RemovePasskey(ctx, "alice", a.Passkeys[0].ID, w.signInOf(laptop)))
		require.Equal(t, []bool{true, false}, []bool{w.isOut(phone), w.isOut(laptop)})
		require.Equal(t, "no_invitation", code(w.Open(ctx, left)), "a link ends with the device that made it")
		require.Equal(t, "no_passkey", code(w.SignIn(ctx, w.prove(first, "phone"))))

		recovery := w.invite(Invitee{Name: "Alice", Replace: true})
		require.False(t, w.isOut(laptop), "not before it is used")
		_, tablet := w.register(recovery, "tablet")
		require.Equal(t, []bool{true, false}, []bool{w.isOut(laptop), w.isOut(tablet)})
		require.Equal(t, "no_passkey", code(w.SignIn(ctx, w.prove(second, "laptop"))))
	})
}

func TestIdleDeviceMakesRoom(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		p, oldest := w.register(w.invite(Invitee{Name: "Alice"}), "first")
		for i := range maxSignIns {
			require.False(t, w.isOut(oldest))
			time.Sleep(time.Minute)
			require.Equal(t, "<nil>", code(w.SignIn(t.Context(), w.prove(p, fmt.Sprint(i)))))
		}
		require.True(t, w.isOut(oldest))
	})
}

// A device that keeps its token with its idempotency key stays signed in, whatever is lost, raced or restored. A copy of it is noticed.
func TestRefresh(t *testing.T) {
	for seed := range uint64(30) {
		inWorld(t, func(t *testing.T, w world) {
			ctx, r := t.Context(), rand.New(rand.NewPCG(seed, 0))
			_, held := w.register(w.invite(Invitee{Name: "Alice"}), "phone")
			key, backup := random(), slices.Clone(w.m.rows)
			for range 25 {
				time.Sleep(time.Duration(r.Int64N(int64(6 * 24 * time.Hour))))
				switch r.IntN(6) {
				case 0:
					backup = slices.Clone(w.m.rows)
				case 1:
					w.m.rows = slices.Clone(backup)
				case 2: // The answer is lost.
					require.Equal(t, "<nil>", code(w.Refresh(ctx, held.Refresh, key)), seed)
				default:
					var tabs [2]*Tokens
					var wg sync.WaitGroup
					for i := range tabs {
						wg.Go(func() { tabs[i], _ = w.Refresh(ctx, held.Refresh, key) })
					}
					wg.Wait()
					require.NotContains(t, tabs, (*Tokens)(nil), seed)
					require.Equal(t, tabs[0].Refresh, tabs[1].Refresh, seed)
					require.NotEqual(t, held.Refresh, tabs[0].Refresh, seed)
					held, key = tabs[0], random()
				}
			}
			next, err := w.Refresh(ctx, held.Refresh, key)
			require.NoError(t, err)
			parts := strings.Split(held.Refresh, ".")
			parts[4] += "0"
			require.Equal(t, "signed_out", code(w.Refresh(ctx, strings.Join(parts, "."), "")), "a later generation cannot be made up")
			require.False(t, w.isOut(next), "and that signs nobody out")

			time.Sleep(raceWindow + time.Second)
			_, err = w.Refresh(ctx, held.Refresh, "of a copy")
			require.ErrorIs(t, err, ErrReplayed)
			require.True(t, w.isOut(next))
			w.m.rows = backup
			require.Equal(t, "signed_out", code(w.Refresh(ctx, next.Refresh, "")), "also in an earlier database")
		})
	}
}

func TestTabsWithoutKeysAndIdleSignIns(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		_, held := w.register(w.invite(Invitee{Name: "Alice"}), "phone")
		one, err := w.Refresh(t.Context(), held.Refresh, "")
		require.NoError(t, err)
		other, err := w.Refresh(t.Context(), held.Refresh, "")
		require.NoError(t, err)
		require.Equal(t, one.Refresh, other.Refresh)
		require.NotContains(t, w.m.rows[0].Record, strings.Split(one.Refresh, ".")[3], "the secret is not stored")
		time.Sleep(Users.idleLimit() + time.Second)
		require.Equal(t, "signed_out", code(w.Refresh(t.Context(), one.Refresh, "")))
	})
}

func TestCheckSite(t *testing.T) {
	for url, problem := range map[string]string{
		"https://Call.Example.org:443/app": "", "http://localhost:7880": "", "call.example.org": "not the URL", "http://call.example.org": "only with https",
		"https://203.0.113.7": "IP address", "https://bücher.example": "Punycode", "https://call.example.org/#x": "not the URL",
		"https://call.example.org/console/": "write https://call.example.org",
	} {
		if err := CheckSite("auth.passkeys", Users, project.Passkeys{URL: url}); problem == "" {
			require.NoError(t, err, url)
		} else {
			require.ErrorContains(t, err, problem, url)
		}
	}
	require.NoError(t, CheckSite("console", Operators, project.Passkeys{URL: origin + "/calls/console"}))
	require.ErrorContains(t, CheckSite("console", Operators, project.Passkeys{URL: origin}), "write "+origin+"/console")
	site := project.Passkeys{URL: origin, Origins: []string{"https://eu.call.example.org", androidOrigin + "abc"}}
	require.NoError(t, CheckSite("s", Users, site))
	_, err := (&Realm{Site: site}).party()
	require.NoError(t, err)
	site.Origins[1] = "https://notcall.example.org"
	require.ErrorContains(t, CheckSite("s", Users, site), "s.origins[1]")
}

func FuzzStrangers(f *testing.F) {
	f.Add("mrt_default.aaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaa.s.1.x", []byte(`{"id":"AA","rawId":"AA","type":"public-key","response":{}}`))
	f.Add("aaaaaaaaaaaaaaaaaaaaaaaaaa.zzzzzzzz.QQ.x", []byte(`null`))
	f.Fuzz(func(t *testing.T, text string, credential []byte) {
		inWorld(t, func(t *testing.T, w world) {
			proof := Proof{credential, Device{ID: "phone"}}
			require.Equal(t, "signed_out", code(w.Refresh(t.Context(), text, "")))
			require.Equal(t, "no_invitation", code(w.Open(t.Context(), text)))
			require.Contains(t, []string{"invalid", "challenge"}, code(w.Register(t.Context(), text, proof)))
			require.Contains(t, []string{"invalid", "challenge"}, code(w.SignIn(t.Context(), proof)))
		})
	})
}

func TestInvitationEndsWithItsKey(t *testing.T) {
	for name, after := range map[string]token.Keys{
		"removed": {"app": "secret"}, "with another secret": {"app": "secret", "old": "changed"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w world) {
				ctx := t.Context()
				w.Keys["old"] = "leaked"
				ended := w.invite(Invitee{Name: "Alice", Key: "old"})
				kept := []string{w.invite(Invitee{Name: "Bob", Key: "app"}), w.invite(Invitee{Name: "Carol"})}
				_, made := w.create(ended, origin)
				w.Keys = after
				require.Equal(t, "no_invitation", code(w.Open(ctx, ended)))
				require.Equal(t, "no_invitation", code(w.Register(ctx, ended, Proof{made, Device{ID: "phone"}})))
				for _, c := range kept {
					w.register(c, "phone")
				}
				alice, err := w.Get(ctx, "alice")
				require.NoError(t, err)
				require.Zero(t, alice.View("").InvitedUntil)
				w.register(w.invite(Invitee{Name: "Alice", Key: "app"}), "phone")
				_, err = w.Invite(ctx, Invitee{Name: "Dora", Key: "gone"})
				require.Error(t, err, "no other key stands in")
			})
		})
	}
}
