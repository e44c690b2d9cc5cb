package test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// bill returns the sum of what a project has used since yesterday.
func (a application) bill(t *testing.T, n *testNode) (sum api.UsageRow) {
	t.Helper()
	day := func(ahead int) string { return time.Now().UTC().AddDate(0, 0, ahead).Format(time.DateOnly) }
	from := max(day(-1), "2000-01-01") // Virtual time begins on the first day that the API takes.
	var usage api.ProjectUsage
	require.NoError(t, json.Unmarshal([]byte(n.asOperator(t, http.MethodGet, "/v1/projects/"+a.id.String()+"/usage?from="+from+"&to="+day(1), "")), &usage))
	for _, r := range usage.Usage {
		sum.ParticipantMinutes += r.ParticipantMinutes
		sum.RecordingMinutes += r.RecordingMinutes
		sum.Recordings += r.Recordings
		sum.Pushes += r.Pushes
	}
	return sum
}

// billedFor returns for how many participants a project pays while something happens and for 5 s after it. It needs virtual time.
func (a application) billedFor(t *testing.T, n *testNode, happen func()) float64 {
	t.Helper()
	time.Sleep(time.Second) // Requests within a second share their figures.
	began, before := time.Now(), a.bill(t, n)
	happen()
	time.Sleep(5 * time.Second)
	minutes := time.Since(began).Minutes()
	return (a.bill(t, n).ParticipantMinutes - before.ParticipantMinutes) / minutes
}

// asCaller sends a request of a project's user to the API of calls, and reports whether it has succeeded.
func (a application) asCaller(t *testing.T, n *testNode, user mesh.Identity, method, path, body string) (answer callAnswer, ok bool) {
	t.Helper()
	status, text := n.ask(t, a.sign(t, token.Claims{Identity: user}), method, path, body)
	_ = json.Unmarshal([]byte(text), &answer) // Not every answer is a call.
	return answer, status < 300
}

func TestRecordingIsBilledAndItsRecorderIsNot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop := n.newApplication(t, "shop", `"limits":{"participants":1}`)
		egress, id := shop.recordAlice(t, n)
		began := time.Now()
		require.InDelta(t, 1, shop.billedFor(t, n, func() {}), 0.1)
		require.Equal(t, 1, shop.usesNow(t, n).Participants)
		_, err := egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
		require.NoError(t, err)
		recorded := time.Since(began)
		time.Sleep(5 * time.Second)

		bill := shop.bill(t, n)
		require.EqualValues(t, 1, bill.Recordings)
		require.InDelta(t, recorded.Seconds(), 60*bill.RecordingMinutes, 2)
		require.Zero(t, defaultApplication.bill(t, n))
	})
}

func TestPushIsBilled(t *testing.T) {
	t.Parallel()
	var accepted atomic.Int64
	apple := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { accepted.Add(1) }))
	t.Cleanup(apple.Close)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	n := startProjectMesh(t, nil, "us-east")[0]
	shop := n.newApplication(t, "shop", fmt.Sprintf(`"settings":{"push":{"apns":{"key":%q,"key_id":"K","team_id":"T","topic":"org.example.shop","url":%q}}}`,
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), apple.URL))
	require.Eventually(t, func() bool { // With only this token the device is pushed nothing but rings.
		_, ok := shop.asCaller(t, n, "bob", http.MethodPut, "/v1/devices/phone", `{"service":"apns","voip_token":"`+strings.Repeat("ab", 32)+`"}`)
		return ok
	}, patience(t), 100*time.Millisecond)
	c, ok := shop.asCaller(t, n, "alice", http.MethodPost, "/v1/calls", `{"to":["bob"]}`)
	require.True(t, ok)

	require.Eventually(t, func() bool { return accepted.Load() > 0 && shop.bill(t, n).Pushes > 0 }, patience(t), 200*time.Millisecond)
	_, ok = shop.asCaller(t, n, "alice", http.MethodPost, "/v1/calls/"+c.ID+"/cancel", "")
	require.True(t, ok)
	metric := func(name string) float64 { return sumMetric(t, n.asOperator(t, http.MethodGet, "/metrics", ""), name) }
	require.Eventually(t, func() bool { return metric("meridian_calls_pushes_total") >= 2 }, patience(t), 50*time.Millisecond)
	require.EqualValues(t, 1, metric("meridian_project_pushes_total"), "the missed call went to no service")
	require.EqualValues(t, 1, shop.bill(t, n).Pushes)
	require.Zero(t, defaultApplication.bill(t, n))
}

func TestRingingDeviceHasAPlaceAndIsBilledFromItsAnswer(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop := n.newApplication(t, "shop")
		require.Eventually(t, func() bool {
			_, ok := shop.asCaller(t, n, "bob", http.MethodPut, "/v1/users/me", "")
			return ok
		}, patience(t), 100*time.Millisecond)
		inbox, _, err := websocket.Dial(t.Context(), n.url+"/v1/inbox?device=phone&access_token="+shop.sign(t, token.Claims{Identity: "bob"}), nil)
		require.NoError(t, err)
		defer inbox.CloseNow()
		c, ok := shop.asCaller(t, n, "alice", http.MethodPost, "/v1/calls", `{"to":["bob"]}`)
		require.True(t, ok)
		joinWith(t, n, c.Token, "alice", personOptions{silent: true})
		var ring struct{ Prepare callAnswer }
		for ring.Prepare.Token == "" {
			require.NoError(t, wsjson.Read(t.Context(), inbox, &ring))
		}
		joinWith(t, n, ring.Prepare.Token, "bob", personOptions{silent: true})

		require.Equal(t, 2, shop.usesNow(t, n).Participants)
		require.InDelta(t, 1, shop.billedFor(t, n, func() {}), 0.1)
		answered := time.Now()
		_, ok = shop.asCaller(t, n, "bob", http.MethodPost, "/v1/calls/"+c.ID+"/accept", `{"device":"phone","prepared":true}`)
		require.True(t, ok)
		require.InDelta(t, 2, shop.billedFor(t, n, func() {}), 0.1)

		time.Sleep(10 * time.Second)
		var stored report.List
		require.NoError(t, json.Unmarshal([]byte(n.asOperator(t, http.MethodGet, "/v1/sessions?project=shop&user=bob", "")), &stored))
		require.Len(t, stored.Sessions, 1)
		require.WithinDuration(t, answered, stored.Sessions[0].Began, time.Second, "its timeline begins then too")
	})
}

func TestForwardedAndDrainedParticipantsCountOnce(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west", "ap-south")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop", `"limits":{"participants":2}`)
		alice := shop.join(t, us, "standup", "alice", personOptions{})
		bob := shop.join(t, us, "standup", "bob", personOptions{single: true, silent: true})
		bob.gets(t, alice)

		step(t, "a drain at the limit refuses nobody", func(t *testing.T) {
			billed := shop.billedFor(t, eu, func() {
				us.askDrain(t, http.MethodPost, "/v1/drain?within=10s")
				require.Eventually(t, func() bool { return us.rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
			})
			require.Less(t, billed, 2.1)
			require.InDelta(t, 2, shop.billedFor(t, eu, func() { bob.gets(t, alice) }), 0.1)
			require.Equal(t, 2, shop.usesNow(t, eu).Participants)
			for _, n := range nodes {
				require.Zero(t, sumMetric(t, n.asOperator(t, http.MethodGet, "/metrics", ""), "meridian_project_refusals_total"))
			}
		})
		step(t, "a second appearance is free", func(t *testing.T) {
			_, err := shop.roomService(eu).ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "standup", Identity: "alice", DestinationRoom: "hall"})
			require.NoError(t, err)
			require.InDelta(t, 2, shop.billedFor(t, eu, func() {}), 0.1)
			now := shop.usesNow(t, eu)
			require.Equal(t, api.ProjectNow{Participants: 2, Rooms: 2, Mbit: now.Mbit}, now)
		})
	})
}

func TestMovedParticipantCountsOnce(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west", "ap-south")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop", `"limits":{"participants":1}`)
		shop.join(t, us, "standup", "alice", personOptions{single: true, silent: true})
		billed := shop.billedFor(t, eu, func() {
			_, err := shop.roomService(eu).MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "standup", Identity: "alice", DestinationRoom: "hall"})
			require.NoError(t, err, "a move at the limit is not refused")
		})
		require.Less(t, billed, 1.05) // The time that the SDK takes to join again is free.
		require.InDelta(t, 1, shop.billedFor(t, eu, func() {}), 0.05)
		require.Equal(t, 1, shop.usesNow(t, eu).Participants)
	})
}

func TestResumeThatBreaksOffKeepsNoPlace(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop", `"limits":{"participants":1,"rooms":1}`)
		jwt := shop.tokenFor(t, "standup", "alice")
		alice := us.joinBare(t, jwt)
		time.Sleep(time.Second)
		for range 2 {
			ws, _, err := websocket.Dial(t.Context(), eu.url+"/rtc?protocol=16&sdk=android&reconnect=1&sid="+alice.welcome.GetParticipant().GetSid()+"&access_token="+jwt, nil)
			require.NoError(t, err)
			require.NotNil(t, bareClient{Conn: ws}.next(t).GetReconnect())
			require.NoError(t, ws.CloseNow())
			time.Sleep(200 * time.Millisecond)
		}
		_, err := shop.roomService(us).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "standup"})
		require.NoError(t, err)
		time.Sleep(15 * time.Second)
		require.Zero(t, shop.usesNow(t, us))
		us.joinBare(t, shop.tokenFor(t, "retro", "bob"))
	})
}
