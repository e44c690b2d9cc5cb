package test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// consent answers for a participant as the page does.
func consent(t *testing.T, n *testNode, room, name, answer string) {
	t.Helper()
	jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: mesh.Identity(name), Grant: token.Grant{RoomJoin: true, Room: room}}, time.Hour, time.Now())
	require.NoError(t, err)
	status, text, repeated := n.askRepeating(t, jwt, http.MethodPut, "/v1/recordings/consent", `{"consent":`+answer+`}`)
	if repeated && answer == "false" && (status == http.StatusNotFound || status == http.StatusForbidden) {
		return // An earlier attempt has removed the participant.
	}
	require.Equal(t, http.StatusNoContent, status, text)
}

// noticeOf returns what a participant's record says that it was told.
func noticeOf(ctx context.Context, n *testNode, room mesh.RoomName, name mesh.Identity) string {
	people, _ := n.directory.Participants(ctx, room)
	for _, p := range people {
		if p.Identity == name {
			return p.Attributes[mesh.RecordingAttribute]
		}
	}
	return "(not there)"
}

// The token of the first participant starts the recording. Only those who agree are in it, wherever and whenever they join.
func TestRecordingWithConsent(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	var mu sync.Mutex
	var events []string
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var e livekit.WebhookEvent
		mu.Lock()
		defer mu.Unlock()
		if protojson.Unmarshal(body, &e) == nil && e.EgressInfo != nil {
			events = append(events, e.Event+" "+e.EgressInfo.Status.String())
		}
	}))
	t.Cleanup(receiver.Close)
	folder := t.TempDir()
	nodes := startMeshWith(t, func(c *node.Config) {
		c.Media.Recording.Storage.Folder, c.Media.Recording.Consent, c.Webhooks = folder, mesh.ConsentRequired, []node.Webhook{{URL: receiver.URL}}
	}, "us-east", "eu-west")
	us, eu := nodes[0], nodes[1]
	egress := repeatingEgress(t, eu.http())
	recorded := func() (who []string) {
		names, _ := filepath.Glob(filepath.Join(folder, "EG_*", "*", timeline.FileName))
		for _, name := range names {
			text, _ := os.ReadFile(name)
			all, _ := timeline.Read("leg", strings.NewReader(string(text)))
			for _, e := range all {
				if e.Type == timeline.File {
					who = append(who, e.Identity)
				}
			}
		}
		slices.Sort(who)
		return slices.Compact(who)
	}

	jwt, err := token.Mint(testKey, testSecret, token.Claims{
		Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "r"}, Attributes: map[string]string{mesh.ConsentAttribute: mesh.ConsentYes},
		RoomConfig: []byte(`{"egress":{"room":{"audioOnly":true,"fileOutputs":[{"filepath":"{room_name}.ogg"}]}}}`),
	}, time.Hour, time.Now())
	require.NoError(t, err)
	alice := joinWith(t, us, jwt, "alice", personOptions{manual: true})
	require.Eventually(t, func() bool { return alice.IsRecording() && slices.Equal(recorded(), []string{"alice"}) }, patience(t), 50*time.Millisecond)

	bob, carol := join(t, eu, "r", "bob", personOptions{manual: true}), join(t, eu, "r", "carol", personOptions{manual: true})
	require.Eventually(t, func() bool {
		return bob.IsRecording() && noticeOf(t.Context(), us, "r", "bob") == "required" && noticeOf(t.Context(), us, "r", "carol") == "required"
	}, patience(t), 50*time.Millisecond)
	var id string
	require.Eventually(t, func() bool {
		if list, _ := egress.ListEgress(t.Context(), &livekit.ListEgressRequest{RoomName: "r"}); len(list.GetItems()) > 0 {
			id = list.Items[0].EgressId
		}
		return id != ""
	}, patience(t), 50*time.Millisecond)
	require.Nil(t, bob.GetParticipantByIdentity(id), "the recorder is hidden")
	consent(t, eu, "r", "bob", "true")
	consent(t, us, "r", "carol", "false")
	select {
	case <-carol.left:
	case <-time.After(patience(t)):
		require.Fail(t, "a participant who declines stays in the room")
	}
	require.Eventually(t, func() bool { return slices.Equal(recorded(), []string{"alice", "bob"}) }, patience(t), 50*time.Millisecond)
	require.Eventually(t, func() bool {
		people, roles := inConsole(t, us, "r")
		return people == 2 && slices.Equal(roles, []string{"", "", "recorder"})
	}, patience(t), 50*time.Millisecond, "the console counts two people")

	_, err = egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return !alice.IsRecording() && !bob.IsRecording() && noticeOf(t.Context(), us, "r", "bob") == ""
	}, patience(t), 50*time.Millisecond)
	info := awaitEnd(t, egress, id)
	require.Equal(t, livekit.EgressStatus_EGRESS_COMPLETE, info.Status, info.Error)
	require.Equal(t, filepath.Join(folder, "r.ogg"), info.FileResults[0].Location)
	require.FileExists(t, info.FileResults[0].Location)
	require.Equal(t, []string{"alice", "bob"}, recorded())
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, []string{"egress_started EGRESS_STARTING", "egress_updated EGRESS_ACTIVE", "egress_updated EGRESS_ENDING", "egress_ended EGRESS_COMPLETE"}, slices.Compact(slices.Clone(events)))
	}, patience(t), 50*time.Millisecond)
}

// Each node keeps its own files. The request's receiver gets a link, which works at the node without the file until the publisher is erased.
func TestTrackEgressFromItsWebhookToErasure(t *testing.T) {
	t.Parallel()
	ended := make(chan *livekit.EgressInfo, 8)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, err := token.Verify(token.Keys{testKey: testSecret}, r.Header.Get("Authorization"), time.Now())
		if e := new(livekit.WebhookEvent); assert.NoError(t, errors.Join(err, protojson.Unmarshal(body, e))) {
			ended <- e.EgressInfo
		}
	}))
	t.Cleanup(receiver.Close)
	folders := map[mesh.NodeID]string{}
	nodes := startMeshWith(t, func(c *node.Config) {
		at := netip.MustParseAddrPort(receiver.Listener.Addr().String()).Addr()
		c.Media.Recording.WebhookNetworks, folders[c.ID] = []netip.Prefix{netip.PrefixFrom(at, at.BitLen())}, c.DataDir
	}, "us-east", "eu-west")
	us, eu := nodes[0], nodes[1]
	join(t, us, "r", "alice", personOptions{manual: true})
	var microphone mesh.SourceID
	require.Eventually(t, func() bool {
		people, _ := eu.directory.Participants(t.Context(), "r")
		for _, p := range people {
			for _, s := range p.Sources {
				if s.Kind == mesh.Audio {
					microphone = s.ID
				}
			}
		}
		return microphone != ""
	}, patience(t), 50*time.Millisecond)

	egress := repeatingEgress(t, eu.http())
	request := &livekit.TrackEgressRequest{
		RoomName: "r", TrackId: string(microphone), Output: &livekit.TrackEgressRequest_File{File: &livekit.DirectFileOutput{Filepath: "./{publisher_identity}.webm"}},
		Webhooks: []*livekit.WebhookConfig{{Url: receiver.URL, SigningKey: "unknown", FilterParams: &livekit.FilterParams{IncludeEvents: []string{"egress_ended"}}}},
	}
	_, err := egress.StartTrackEgress(t.Context(), request)
	require.ErrorContains(t, err, "webhooks[0]: signing_key")
	request.Webhooks[0].SigningKey = testKey
	info, err := egress.StartTrackEgress(t.Context(), request)
	require.NoError(t, err)
	stored := func(pattern string) (all []string) {
		for _, folder := range folders {
			names, _ := filepath.Glob(filepath.Join(folder, pattern))
			all = append(all, names...)
		}
		return all
	}
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(stored("recordings/EG_*/*/*.webm"), func(name string) bool { s, err := os.Stat(name); return err == nil && s.Size() > 1000 })
	}, patience(t), 50*time.Millisecond)
	_, err = egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: info.EgressId})
	require.NoError(t, err)
	select {
	case info = <-ended:
	case <-time.After(patience(t)):
		require.Fail(t, "no webhook")
	}
	require.Equal(t, livekit.EgressStatus_EGRESS_COMPLETE, info.Status, info.Error)

	backend, err := token.Mint(testKey, testSecret, token.Claims{Grant: token.Grant{RoomRecord: true, RoomAdmin: true, RoomCreate: true, RoomList: true}}, time.Hour, time.Now())
	require.NoError(t, err)
	holder, other := us, eu
	if strings.HasPrefix(info.FileResults[0].Location, eu.http()+"/") { // us-east has not answered the start in time
		holder, other = eu, us
	}
	link, ok := strings.CutPrefix(info.FileResults[0].Location, holder.http())
	require.True(t, ok, info.FileResults[0].Location)
	want, err := os.ReadFile(filepath.Join(holder.cfg.DataDir, "recordings", "alice.webm"))
	require.NoError(t, err)
	var got string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var status int
		status, got = other.ask(t, backend, http.MethodGet, link, "")
		require.Equal(c, http.StatusOK, status, got)
	}, patience(t), 50*time.Millisecond)
	require.Equal(t, want, []byte(got))
	const mirrored = "recordings/.mirrors/EG_*/alice.webm"
	require.Eventually(t, func() bool {
		alone := us.status(t).UnmirroredRecordings.Count + eu.status(t).UnmirroredRecordings.Count
		return len(stored(mirrored)) == 1 && alone == 0
	}, patience(t), 50*time.Millisecond)

	require.EventuallyWithT(t, func(c *assert.CollectT) { // the event may not count as delivered yet
		status, receipt := eu.ask(t, backend, http.MethodDelete, "/v1/users/alice", "")
		require.Equal(c, http.StatusOK, status, receipt)
		require.Contains(c, receipt, `"recordings":[],"webhook_events_waiting":0`)
	}, patience(t), 50*time.Millisecond)
	require.Empty(t, append(stored(mirrored), stored("recorder/mirrors/*")...))
	require.Empty(t, append(stored("recordings/*.webm"), stored("recorder/list/*")...))
	var list string
	require.Eventually(t, func() bool { // until both nodes answer
		_, list, _ = eu.askRepeating(t, backend, http.MethodGet, "/v1/recordings", "")
		return !strings.Contains(list, `"missing"`)
	}, patience(t), 50*time.Millisecond)
	require.JSONEq(t, `{"recordings":[]}`, list)
}
