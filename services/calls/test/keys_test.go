package test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// publicKeyOf returns the public key of a device, which is always the same.
func publicKeyOf(device string) string {
	seed := sha256.Sum256([]byte(device))
	key, err := ecdh.P256().NewPrivateKey(seed[:])
	if err != nil {
		panic(err)
	}
	return base64.RawURLEncoding.EncodeToString(key.PublicKey().Bytes())
}

func sealedFor(user string, epoch uint32) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "key %d for %s", epoch, user))
}

func newKey(epoch uint32, users ...string) string {
	key := call.NewKey{Epoch: epoch}
	for _, u := range users {
		key.Sealed = append(key.Sealed, call.SealedKey{User: u, PublicKey: publicKeyOf(u), Sealed: sealedFor(u, epoch)})
	}
	text, _ := json.Marshal(key)
	return string(text)
}

func (c client) callWithKey(from string, to ...string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls", fmt.Sprintf(`{"to":["%s"],"device":"phone","public_key":%q}`, strings.Join(to, `","`), publicKeyOf(from)))
}

func (c client) acceptWithKey(id, key string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls/"+id+"/accept", fmt.Sprintf(`{"device":"phone","prepared":true,"public_key":%q}`, key))
}

func TestAKeyReachesOnlyThoseInTheCall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob, carol, backend := m.a.as("alice"), m.b.as("bob"), m.c.as("carol"), m.c.as("")
		phone := bob.connect("phone")
		carol.connect("phone")
		id := alice.callWithKey("alice", "bob", "carol").ID
		path, key := "/v1/calls/"+id, "/v1/calls/"+id+"/key"
		require.Equal(t, sealedFor("alice", 1), alice.ok("PUT", key, newKey(1, "alice")).Key.Sealed)
		bob.refused(http.StatusConflict, "not_in_call", "PUT", key, newKey(2, "alice"))
		m.b.as("mallory").refused(http.StatusNotFound, "no_call", "PUT", key, newKey(2, "alice"))

		require.Equal(t, call.Key{Epoch: 1}, bob.acceptWithKey(id, publicKeyOf("bob")).Key)
		for _, stale := range []string{
			newKey(1, "alice", "bob"), newKey(5000, "alice", "bob"), newKey(2, "alice"), newKey(2, "alice", "alice"), newKey(2, "alice", "bob", "carol"),
			strings.Replace(newKey(2, "alice", "bob"), publicKeyOf("bob"), publicKeyOf("mallory"), 1),
		} {
			alice.refused(http.StatusConflict, "stale_key", "PUT", key, stale)
		}
		made := alice.ok("PUT", key, newKey(2, "bob", "alice"))
		require.Equal(t, made.Version, alice.ok("PUT", key, newKey(2, "bob", "alice")).Version, "the request may be repeated")
		bob.refused(http.StatusConflict, "stale_key", "PUT", key, newKey(2, "bob", "alice"))
		got := phone.until(func(c *call.Call) bool { return c.Key.Epoch == 2 }).Call
		require.Equal(t, call.Key{Epoch: 2, By: "alice", Sealed: sealedFor("bob", 2)}, got.Key)
		require.Empty(t, got.SealedKeys)
		require.NotContains(t, made.text, sealedFor("bob", 2))
		for _, r := range []response{carol.ok("GET", path, ""), backend.ok("GET", path, ""), bob.ok("GET", "/v1/users/me/export", "")} {
			require.Contains(t, r.text, id)
			require.NotContains(t, r.text, "sealed")
		}

		again := bob.acceptWithKey(id, "")
		require.Equal(t, []string{publicKeyOf("bob"), "alice"}, []string{again.Of("bob").PublicKey, again.Key.By})
		require.Equal(t, call.Key{Epoch: 2}, bob.acceptWithKey(id, publicKeyOf("reinstalled")).Key)
		bob.acceptWithKey(id, publicKeyOf("bob"))
		carol.acceptWithKey(id, publicKeyOf("carol"))

		m.a.kill()
		bob.ok("PUT", key, newKey(3, "alice", "bob", "carol"))
		left := carol.act(id, "leave")
		require.Equal(t, call.Key{Epoch: 3}, left.Key)
		require.Empty(t, left.Of("carol").PublicKey)
		carol.refused(http.StatusConflict, "not_in_call", "PUT", key, newKey(4, "alice", "bob"))
		bob.ok("PUT", key, newKey(4, "alice", "bob"))
		require.NotContains(t, bob.act(id, "leave").text, `key"`)
		bob.refused(http.StatusConflict, "ended", "PUT", key, newKey(5, "alice", "bob"))
	})
}

func TestBadKeysAreRefused(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.a.as("bob").connect("phone")
		alice, good := m.a.as("alice"), publicKeyOf("alice")
		offCurve := base64.RawURLEncoding.EncodeToString(append([]byte{4}, make([]byte, 64)...))
		for _, bad := range []string{"x", good + "=", good[:40] + "\n" + good[40:], good[:86], offCurve, strings.Repeat("A", 10_000)} {
			r := alice.refused(http.StatusBadRequest, "invalid", "POST", "/v1/calls", fmt.Sprintf(`{"to":["bob"],"public_key":%q}`, bad))
			require.Contains(t, r.text, "P-256")
		}
		key := "/v1/calls/" + alice.callWithKey("alice", "bob").ID + "/key"
		with := func(sealed string) string {
			return strings.Replace(newKey(1, "alice"), sealedFor("alice", 1), sealed, 1)
		}
		for _, bad := range []string{
			"", `{"epoch":-1}`, newKey(0, "alice"), newKey(1), newKey(1, slices.Repeat([]string{"alice"}, 101)...), with(""), with("<b>"), with(strings.Repeat("A", 260)),
		} {
			alice.refused(http.StatusBadRequest, "invalid", "PUT", key, bad)
		}
	})
}

func TestADeviceIsLetInWithItsKey(t *testing.T) {
	for _, name := range []string{"the key comes", "no key comes", "the device cannot encrypt"} {
		t.Run(name, func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t)
				alice, bob := m.a.as("alice"), m.b.as("bob")
				phone := bob.connect("phone")
				c := alice.callWithKey("alice", "bob")
				m.join(phone.next("ring").Prepare.ParticipantToken)
				waitsAfter := func(d time.Duration) bool {
					time.Sleep(d)
					return m.rooms.in(c.Room)[0].Waiting
				}
				if name == "the device cannot encrypt" {
					bob.acceptWithKey(c.ID, "")
					require.False(t, waitsAfter(oneWay))
					return
				}
				bob.acceptWithKey(c.ID, publicKeyOf("bob"))
				require.True(t, waitsAfter(700*time.Millisecond))
				if name == "no key comes" {
					require.False(t, waitsAfter(600*time.Millisecond))
					return
				}
				alice.ok("PUT", "/v1/calls/"+c.ID+"/key", newKey(1, "alice", "bob"))
				require.False(t, waitsAfter(oneWay))
			})
		})
	}
}

func TestADeviceWithAnEarlyKeyIsLetInAtOnce(t *testing.T) {
	for _, answers := range []string{"bob", "another device"} {
		t.Run(answers, func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t)
				alice, bob := m.a.as("alice"), m.b.as("bob")
				phone := bob.connect("phone")
				c := alice.callWithKey("alice", "bob")
				path, ask := "/v1/calls/"+c.ID, fmt.Sprintf(`{"public_key":%q}`, publicKeyOf("bob"))
				m.join(phone.next("ring").Prepare.ParticipantToken)
				bob.refused(http.StatusBadRequest, "invalid", "POST", path+"/prepare", `{"public_key":"x"}`)
				m.b.as("mallory").refused(http.StatusNotFound, "no_call", "POST", path+"/prepare", ask)
				asked := bob.ok("POST", path+"/prepare", ask)
				require.Empty(t, asked.Of("bob").PublicKey)

				askers := []call.Asker{{User: "bob", PublicKey: publicKeyOf("bob"), Sealed: sealedFor("bob", 1)}}
				text, _ := json.Marshal(askers)
				alice.ok("PUT", path+"/key", fmt.Sprintf(`{"askers":%s,%s`, text, newKey(1, "alice")[1:]))
				require.Equal(t, askers, phone.next("updated").Call.Askers)
				phone.quiet()
				require.NotContains(t, bob.ok("GET", "/v1/users/me/export", "").text, "askers")

				require.Empty(t, bob.acceptWithKey(c.ID, publicKeyOf(answers)).Askers)
				time.Sleep(oneWay)
				require.Equal(t, answers != "bob", m.rooms.in(c.Room)[0].Waiting)
			})
		})
	}
}

func TestDevicesAreToldOfOutsiders(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.a.as("alice"), m.b.as("bob")
		phone := bob.connect("phone")
		c := alice.callWithKey("alice", "bob")
		m.join(c.ParticipantToken)
		m.join(bob.acceptWithKey(c.ID, publicKeyOf("bob")).ParticipantToken)
		require.True(t, m.c.HasKeys(t.Context(), c.Room))
		require.False(t, m.c.HasKeys(t.Context(), "lobby"))
		users := slices.Clone(m.rooms.in(c.Room))
		for n := range users {
			users[n].Outsider = call.OutsideParticipant
		}
		hidden := calls.Participant{Identity: "hidden"}
		told := func(want []call.Outsider, more ...calls.Participant) {
			t.Helper()
			time.Sleep(3 * time.Second)
			m.c.RecorderChanged(c.Room)
			time.Sleep(300 * time.Millisecond) // The room's owner hears of it later.
			m.rooms.change(c.Room, func([]calls.Participant) []calls.Participant { return slices.Concat(users, more) })
			began := time.Now()
			phone.until(func(c *call.Call) bool { return c.Key.Epoch == 1 && slices.Equal(c.Outsiders, want) })
			require.Less(t, time.Since(began), 500*time.Millisecond)
		}
		alice.ok("PUT", "/v1/calls/"+c.ID+"/key", newKey(1, "alice", "bob"))
		phone.until(func(c *call.Call) bool { return c.Key.Epoch == 1 })
		guest := calls.Participant{Identity: "guest", Outsider: call.OutsideParticipant}
		recorder := calls.Participant{Identity: "recorder", Helper: true, Outsider: call.OutsideRecording}
		told([]call.Outsider{"recording", "participant"}, guest, hidden, guest, recorder)
		told([]call.Outsider{"agent"}, calls.Participant{Identity: "agent", Helper: true, Outsider: call.OutsideAgent})
		told(nil, hidden)
	})
}

// The database has calls that go on, in case all nodes stop.
func TestNoKeyIsStored(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice := m.a.as("alice")
		m.b.as("bob").connect("phone")
		id := alice.callWithKey("alice", "bob").ID
		m.b.as("bob").acceptWithKey(id, publicKeyOf("bob"))
		alice.ok("PUT", "/v1/calls/"+id+"/key", newKey(1, "alice", "bob"))
		time.Sleep(5 * time.Second)
		synctest.Wait() // No file comes or goes during the walk.
		var disk []byte
		require.NoError(t, filepath.WalkDir(m.a.dir, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			b, err := os.ReadFile(name)
			disk = append(disk, b...)
			return err
		}))
		require.True(t, bytes.Contains(disk, []byte(`"room":"call-`+id)))
		for _, key := range []string{publicKeyOf("alice"), publicKeyOf("bob"), sealedFor("bob", 1)} {
			require.False(t, bytes.Contains(disk, []byte(key)))
		}
	})
}
