package test

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

var ingressRegions = []mesh.Region{"us-east", "eu-west", "ap-south"}

// startVotingRTMPMesh runs three nodes, of which any one may fail.
func startVotingRTMPMesh(t *testing.T, change func(*node.Config)) []*testNode {
	nodes := startRTMPMesh(t, change, ingressRegions...)
	requireOneMesh(t, 3, nodes...)
	return nodes
}

func requireNowhereOnDisk(t *testing.T, n *testNode, secret string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(n.cfg.DataDir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path)
		assert.False(t, strings.Contains(string(data), secret), path)
		return nil
	}))
	require.NotContains(t, n.log.String(), secret)
}

func TestIngressAPIWithTheSDK(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		audited := new(lockedBuffer)
		nodes := startRTMPMesh(t, func(c *node.Config) { c.Ingress.Host, c.Audit = "live.example.org", audited }, "us-east", "eu-west")
		ctx, here, there := t.Context(), defaultApplication.ingressClient(nodes[0]), defaultApplication.ingressClient(nodes[1])
		video := &livekit.IngressVideoOptions{Name: "main", EncodingOptions: &livekit.IngressVideoOptions_Preset{}}
		made, err := here.CreateIngress(ctx, &livekit.CreateIngressRequest{Name: "show", ParticipantIdentity: "obs", ParticipantMetadata: "m", Video: video})
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf("rtmp://live.example.org:%d/live", nodes[0].cfg.Ingress.RTMP.Port()), made.Url)
		require.True(t, made.Reusable && made.GetEnableTranscoding() && strings.HasPrefix(made.IngressId, "IN_"))
		require.Equal(t, ingressInactive, made.State.Status)
		requireRefusedKey(t, nodes[1], made.StreamKey, "no room name")

		updated, err := there.UpdateIngress(ctx, &livekit.UpdateIngressRequest{IngressId: made.IngressId, RoomName: "stage"})
		require.NoError(t, err)
		require.Equal(t, []string{"show", "stage", "m", made.StreamKey}, []string{updated.Name, updated.RoomName, updated.ParticipantMetadata, updated.StreamKey})
		require.True(t, proto.Equal(video, updated.Video))
		require.Empty(t, updated.State.Error, "an update clears the last refusal")

		whip, err := there.CreateIngress(ctx, &livekit.CreateIngressRequest{InputType: livekit.IngressInput_WHIP_INPUT, RoomName: "other", ParticipantIdentity: "obs"})
		require.NoError(t, err)
		require.Equal(t, nodes[1].http()+"/whip/v1", whip.Url)
		require.False(t, whip.GetEnableTranscoding())
		requireRefusedKey(t, nodes[0], whip.StreamKey, "stream key is wrong, is for another input type")
		ids := func(q *livekit.ListIngressRequest) (ids []string) {
			list, err := here.ListIngress(ctx, q)
			require.NoError(t, err)
			for _, info := range list.Items {
				ids = append(ids, info.IngressId)
			}
			return ids
		}
		both := slices.Sorted(slices.Values([]string{made.IngressId, whip.IngressId}))
		require.Equal(t, both, ids(new(livekit.ListIngressRequest)))
		require.Equal(t, both[1:], ids(&livekit.ListIngressRequest{PageToken: &livekit.TokenPagination{Token: both[0]}}))
		require.Equal(t, []string{whip.IngressId}, ids(&livekit.ListIngressRequest{RoomName: "other"}))

		t.Log("another project sees and changes none of them")
		shop := nodes[0].newApplication(t, "shop").ingressClient(nodes[0])
		list, err := shop.ListIngress(ctx, new(livekit.ListIngressRequest))
		require.NoError(t, err)
		require.Empty(t, list.Items)
		_, listErr := shop.ListIngress(ctx, &livekit.ListIngressRequest{IngressId: made.IngressId})
		_, updateErr := shop.UpdateIngress(ctx, &livekit.UpdateIngressRequest{IngressId: made.IngressId, Name: "mine"})
		_, deleteErr := shop.DeleteIngress(ctx, &livekit.DeleteIngressRequest{IngressId: made.IngressId})
		for _, err := range []error{listErr, updateErr, deleteErr} {
			require.ErrorContains(t, err, "not_found: ingress does not exist")
		}

		t.Log("bad requests")
		for cause, q := range map[string]*livekit.CreateIngressRequest{
			"invalid ingress type":    {InputType: 4, ParticipantIdentity: "a"},
			"no participant identity": {RoomName: "r"},
			"missing URL parameter":   {InputType: livekit.IngressInput_URL_INPUT, RoomName: "r", ParticipantIdentity: "a"},
			"must begin with http":    {InputType: livekit.IngressInput_URL_INPUT, RoomName: "r", ParticipantIdentity: "a", Url: "file:///film.mp4"},
			"participant_metadata":    {ParticipantIdentity: "a", ParticipantMetadata: strings.Repeat("m", 20_000)},
		} {
			_, err := here.CreateIngress(ctx, q)
			require.ErrorContains(t, err, "invalid_argument")
			require.ErrorContains(t, err, cause)
		}
		roomAdmin := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomAdmin: true, RoomList: true, RoomCreate: true, Room: "stage"}})
		for _, method := range []string{"Create", "Update", "List", "Delete"} {
			status, _ := nodes[0].ask(t, roomAdmin, http.MethodPost, "/twirp/livekit.Ingress/"+method+"Ingress", "{}")
			require.Equal(t, http.StatusUnauthorized, status, method)
		}

		deleted, err := here.DeleteIngress(ctx, &livekit.DeleteIngressRequest{IngressId: made.IngressId})
		require.NoError(t, err)
		require.Equal(t, "show", deleted.Name)
		require.Equal(t, []string{whip.IngressId}, ids(new(livekit.ListIngressRequest)))
		time.Sleep(time.Second)
		for _, action := range []string{"create", "update", "delete"} {
			require.Contains(t, audited.String(), `"action":"ingress.`+action)
		}
		require.NotContains(t, audited.String(), made.StreamKey)
	})
}

func TestEncoderFromItsKeyToItsEnd(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		hooks, app := new(roomEventLog), defaultApplication
		nodes := startRTMPMesh(t, hooks.serve(t), "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		info := app.newStreamKey(t, us, "stage")
		update := func(q *livekit.UpdateIngressRequest) {
			q.IngressId = info.IngressId
			_, err := app.ingressClient(us).UpdateIngress(t.Context(), q)
			require.NoError(t, err)
		}
		obs := pushRTMP(t, eu, info.StreamKey)
		viewer := app.join(t, us, "stage", "viewer", personOptions{silent: true})
		require.True(t, grows(viewer.counter("encoder", "video").Load))
		state := app.awaitIngress(t, us, info.IngressId, ingressPublishing, "")
		require.Equal(t, "video/H264 160x90", fmt.Sprintf("%s %dx%d", state.Video.MimeType, state.Video.Width, state.Video.Height))
		require.InDelta(t, 41_000, state.Video.AverageBitrate, 5000)
		require.Equal(t, viewer.SID(), state.RoomId)
		who, err := app.roomService(us).GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "stage", Identity: "encoder"})
		require.NoError(t, err)
		require.Equal(t, livekit.ParticipantInfo_INGRESS, who.Kind)
		require.Subset(t, who.Attributes, map[string]string{livekit.AttrIngressID: info.IngressId, livekit.AttrIngressResourceID: state.ResourceId})
		require.Equal(t, who.Tracks[0].Sid, state.Tracks[0].Sid)

		t.Log("a new name changes nothing, and disabling ends the stream on another node")
		update(&livekit.UpdateIngressRequest{Name: "renamed", Enabled: new(true)})
		time.Sleep(3 * time.Second)
		require.True(t, obs.connected())
		update(&livekit.UpdateIngressRequest{Enabled: new(false)})
		obs.awaitEnd(t, time.Second)
		app.awaitIngress(t, us, info.IngressId, ingressInactive, "disabled")
		for _, n := range nodes {
			requireRefusedKey(t, n, info.StreamKey, "disabled")
		}
		events := hooks.ingressEvents(t, "started ended")
		require.Equal(t, []string{info.IngressId, state.ResourceId}, []string{events[1].IngressInfo.IngressId, events[1].IngressInfo.State.ResourceId})
		require.Equal(t, ingressPublishing, events[0].IngressInfo.State.Status)

		t.Log("so does another room, a moderator, and the deletion")
		update(&livekit.UpdateIngressRequest{Enabled: new(true)})
		for _, end := range []struct {
			cause string
			do    func()
		}{
			{"updated", func() { update(&livekit.UpdateIngressRequest{RoomName: "finals"}) }},
			{"removed", func() {
				_, err := app.roomService(us).RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "finals", Identity: "encoder"})
				require.NoError(t, err)
			}},
		} {
			obs = pushRTMP(t, eu, info.StreamKey)
			app.awaitIngress(t, us, info.IngressId, ingressPublishing, "")
			time.Sleep(time.Second)
			end.do()
			obs.awaitEnd(t, time.Second)
			app.awaitIngress(t, us, info.IngressId, ingressInactive, end.cause)
			update(&livekit.UpdateIngressRequest{Enabled: new(true)})
		}
		obs = pushRTMP(t, eu, info.StreamKey)
		app.awaitIngress(t, us, info.IngressId, ingressPublishing, "")
		_, err = app.ingressClient(us).DeleteIngress(t.Context(), &livekit.DeleteIngressRequest{IngressId: info.IngressId})
		require.NoError(t, err)
		obs.awaitEnd(t, time.Second)
		hooks.ingressEvents(t, strings.TrimSpace(strings.Repeat("started ended ", 4)))
		for _, n := range nodes {
			requireRefusedKey(t, n, info.StreamKey, "stream key is wrong")
			requireNowhereOnDisk(t, n, info.StreamKey)
		}
	})
}

// The killed node owns the room and leads Raft, and the encoder is back before any node has noticed the failure, or after.
func TestEncoderIsBackAfterItsNodeWasKilled(t *testing.T) {
	testneed.SlowWithRace(t)
	for _, pause := range []time.Duration{100 * time.Millisecond, 2 * time.Second, 8 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				hooks, app := new(roomEventLog), defaultApplication
				nodes := startVotingRTMPMesh(t, hooks.serve(t))
				info := app.newStreamKey(t, nodes[0], "stage")
				pushRTMP(t, nodes[0], info.StreamKey)
				before := app.awaitIngress(t, nodes[2], info.IngressId, ingressPublishing, "")
				time.Sleep(time.Second)
				packets := app.join(t, nodes[2], "stage", "viewer", personOptions{silent: true}).counter("encoder", "video")
				require.True(t, grows(packets.Load))

				nodes[0].cut(t, nodes[1], nodes[2]) // The same to the others, but kill returns only seconds later.
				if time.Sleep(pause); pause > 5*time.Second {
					list, err := app.ingressClient(nodes[2]).ListIngress(t.Context(), new(livekit.ListIngressRequest))
					require.NoError(t, err)
					require.Equal(t, ingressError, list.Items[0].State.Status)
					require.Contains(t, list.Items[0].State.Error, "us-east has failed")
					hooks.ingressEvents(t, "started ended")
				}
				had, reconnected := packets.Load(), time.Now()
				pushRTMP(t, nodes[1], info.StreamKey)
				require.Eventually(t, func() bool { return packets.Load() > had }, time.Minute, 10*time.Millisecond)
				t.Log("video after", time.Since(reconnected))
				require.Less(t, time.Since(reconnected), 2*time.Second)

				kill(t, nodes[0])
				time.Sleep(20 * time.Second)
				require.True(t, grows(packets.Load))
				require.NotEqual(t, before.ResourceId, app.awaitIngress(t, nodes[2], info.IngressId, ingressPublishing, "").ResourceId)
				hooks.ingressEvents(t, "started ended started")
			})
		})
	}
}

// Whichever node counts the project's participants, it may be the one that was killed, with the encoder's place. Any join then waits
// 1.5 s for it, so an encoder that returns before even the link has noticed the failure can take 2.0 s.
func TestEncoderOfALimitedProjectIsBackAfterAKill(t *testing.T) {
	testneed.SlowWithRace(t)
	for killed := range ingressRegions {
		t.Run(string(ingressRegions[killed]), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				nodes := startVotingRTMPMesh(t, nil)
				lost, next, watched := nodes[killed], nodes[(killed+1)%3], nodes[(killed+2)%3]
				shop := lost.newApplication(t, "shop", `"limits":{"participants":2,"rooms":1}`)
				info := shop.newStreamKey(t, lost, "stage")
				pushRTMP(t, watched, info.StreamKey)
				time.Sleep(2 * time.Second)
				pushRTMP(t, lost, info.StreamKey) // It has replaced a connection, so the next one asks its node.
				packets := shop.join(t, watched, "stage", "viewer", personOptions{silent: true}).counter("encoder", "video")
				require.True(t, grows(packets.Load))
				lost.cut(t, next, watched)
				time.Sleep(500 * time.Millisecond)
				had, reconnected := packets.Load(), time.Now()
				pushRTMP(t, next, info.StreamKey)
				require.Eventually(t, func() bool { return packets.Load() > had }, time.Minute, 10*time.Millisecond)
				t.Log("video after", time.Since(reconnected))
				require.Less(t, time.Since(reconnected), 2*time.Second)
			})
		})
	}
}

func TestTwoEncodersWithOneKey(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		hooks, app := new(roomEventLog), defaultApplication
		nodes := startRTMPMesh(t, hooks.serve(t), "us-east", "eu-west")
		info := app.newStreamKey(t, nodes[0], "stage")
		first := pushRTMP(t, nodes[0], info.StreamKey)
		app.awaitIngress(t, nodes[1], info.IngressId, ingressPublishing, "")
		second := pushRTMP(t, nodes[1], info.StreamKey)
		first.awaitEnd(t, time.Second)

		t.Log("the first one keeps trying, and does not get the key back")
		for i := range 10 {
			time.Sleep(2 * time.Second)
			requireRefusedKey(t, nodes[i%2], info.StreamKey, "two encoders")
		}
		require.True(t, second.connected())
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "two encoders")

		t.Log("a connection that only looks alive is replaced, on another node and on the same")
		for range 2 {
			second.stalled.Store(true)
			time.Sleep(2 * time.Second)
			next := pushRTMP(t, nodes[0], info.StreamKey)
			second.awaitEnd(t, time.Second)
			time.Sleep(5 * time.Second)
			require.Empty(t, app.awaitIngress(t, nodes[1], info.IngressId, ingressPublishing, "").Error)
			second = next
		}
		hooks.ingressEvents(t, "started ended started ended started ended started")

		t.Log("and without a successor, its silence ends it")
		second.stalled.Store(true)
		app.awaitIngress(t, nodes[1], info.IngressId, ingressError, "no media")
	})
}

func TestEncoderOutlastsAPartitionOfItsNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		hooks, app := new(roomEventLog), defaultApplication
		nodes := startVotingRTMPMesh(t, hooks.serve(t))
		info := app.newStreamKey(t, nodes[0], "stage")
		obs := pushRTMP(t, nodes[2], info.StreamKey)
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		nodes[2].cut(t, nodes[0], nodes[1])
		app.awaitIngress(t, nodes[0], info.IngressId, ingressError, "has failed")
		hooks.ingressEvents(t, "started ended")
		nodes[2].mend(t, nodes[0], nodes[1])
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		hooks.ingressEvents(t, "started ended started")
		require.True(t, obs.connected())
	})
}

func TestGuessingStreamKeysIsLimited(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startRTMPMesh(t, nil, "us-east")[0]
		info, machine := defaultApplication.newStreamKey(t, n, "stage"), testbubble.NewHost(t)
		try := func(key string) error {
			_, err := tryRTMPFrom(t, machine.DialContext, info.Url+"/"+key, nil)
			return err
		}
		for i := range 25 {
			require.Error(t, try(fmt.Sprint("guess", i)))
		}
		require.ErrorContains(t, try(info.StreamKey), "too many wrong stream keys")
		pushRTMP(t, n, info.StreamKey)
		time.Sleep(time.Minute)
		require.ErrorContains(t, try("guess"), "stream key is wrong")
	})
}

func TestStateNamesWhatAnEncoderDoesWrong(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		app, nodes := defaultApplication, startRTMPMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		good, bad := app.newStreamKey(t, us, "good"), app.newStreamKey(t, us, "bad")
		neighbour := pushRTMP(t, us, good.StreamKey)
		packets := app.join(t, eu, "good", "viewer", personOptions{silent: true}).counter("encoder", "video")
		require.True(t, grows(packets.Load))
		had, began := packets.Load(), time.Now()
		for _, fault := range []struct {
			cause  string
			status livekit.IngressState_Status
			begin  func(*rtmpSender)
		}{
			{"the timestamps jumped by +3600 s", ingressPublishing, func(s *rtmpSender) { s.ahead.Store(int64(time.Hour)) }},
			{"the resolution changed from 160x90 to 192x90", ingressPublishing, func(s *rtmpSender) { s.wider.Store(true) }},
			{"no media", ingressError, func(s *rtmpSender) { s.stalled.Store(true) }},
			{"more than 50 Mbit/s", ingressError, func(s *rtmpSender) { s.frameBytes.Store(100e6 / 8 / 10) }},
		} {
			obs := pushRTMP(t, us, bad.StreamKey)
			time.Sleep(2 * time.Second)
			require.Empty(t, app.awaitIngress(t, eu, bad.IngressId, ingressPublishing, "").Error)
			fault.begin(obs)
			app.awaitIngress(t, eu, bad.IngressId, fault.status, fault.cause)
			time.Sleep(2 * time.Second)
			require.Equal(t, fault.status == ingressPublishing, obs.connected(), fault.cause)
			obs.close()
			time.Sleep(2 * time.Second)
		}
		require.True(t, neighbour.connected())
		require.GreaterOrEqual(t, float64(packets.Load()-had), 10*time.Since(began).Seconds()-2, "the neighbour's viewer has got each frame")
	})
}

func TestEncodersKeepTheRulesOfTheirProject(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startRTMPMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]

		t.Log("its participants and its bitrate ceiling")
		shop := us.newApplication(t, "shop", `"limits":{"participants":1,"publisher_kbit":200}`)
		first, second := shop.newStreamKey(t, us, "a"), shop.newStreamKey(t, us, "b")
		obs := pushRTMP(t, us, first.StreamKey)
		time.Sleep(15 * time.Second)
		shop.awaitIngress(t, eu, first.IngressId, ingressPublishing, "")
		requireRefusedKey(t, eu, second.StreamKey, "participants")
		shop.awaitIngress(t, us, second.IngressId, ingressError, "participants")
		obs.frameBytes.Store(10_000)
		obs.awaitEnd(t, 5*time.Second)
		shop.awaitIngress(t, eu, first.IngressId, ingressError, "200 kbit/s")
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.Regexp(c, `"sdk":\s*"rtmp"`, us.asOperator(t, http.MethodGet, "/v1/sessions?project=shop&room=a", ""))
		}, patience(t), time.Second, "its timeline")
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.Regexp(c, `"bytes_in":\s*[1-9]\d{4}`, us.asOperator(t, http.MethodGet, "/v1/projects/shop/usage", ""))
		}, 5*time.Minute, 5*time.Second, "its usage")

		t.Log("its suspension")
		obs = pushRTMP(t, eu, first.StreamKey)
		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"suspended"}`)
		obs.awaitEnd(t, 2*time.Second)
		requireRefusedKey(t, eu, first.StreamKey, "suspended")

		t.Log("its regions and its codecs")
		clinic := us.newApplication(t, "clinic", `"settings":{"regions":["eu-west"],"codecs":["video/VP8","audio/opus"]}`)
		info := clinic.newStreamKey(t, us, "a")
		require.Contains(t, info.Url, "//"+eu.cfg.Host.Addr().String()+":")
		requireRefusedKey(t, us, info.StreamKey, "pinned to eu-west")
		clinic.awaitIngress(t, eu, info.IngressId, ingressError, "send to "+info.Url)
		pushRTMP(t, eu, info.StreamKey).awaitEnd(t, 5*time.Second)
		clinic.awaitIngress(t, us, info.IngressId, ingressError, "needs transcoding")
	})
}

func TestStreamKeysLastAndGoWithTheirProject(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startRTMPMesh(t, nil, "us-east", "eu-west")
		voter, watcher := nodes[0], nodes[1]
		shop, bank := voter.newApplication(t, "shop"), voter.newApplication(t, "bank")
		kept, gone, own := shop.newStreamKey(t, voter, "a"), bank.newStreamKey(t, voter, "a"), defaultApplication.newStreamKey(t, voter, "a")

		t.Log("a node that was away during a deletion takes no key before it has caught up")
		obs := pushRTMP(t, voter, gone.StreamKey)
		kill(t, watcher)
		voter.asOperator(t, http.MethodDelete, "/v1/projects/bank", "")
		obs.awaitEnd(t, 2*time.Second)
		requireRefusedKey(t, voter, gone.StreamKey, "stream key is wrong")
		watcher.cut(t, voter)
		watcher = runNode(t, watcher.cfg)
		time.Sleep(5 * time.Second)
		requireRefusedKey(t, watcher, gone.StreamKey, "quorum")
		watcher.mend(t, voter)
		shop.awaitIngress(t, watcher, kept.IngressId, ingressInactive, "")
		requireRefusedKey(t, watcher, gone.StreamKey, "stream key is wrong")
		for _, n := range []*testNode{voter, watcher} {
			copied, err := kv.ReadCopy(n.cfg.DataDir)
			require.NoError(t, err)
			require.NotZero(t, copied.Get("ingress/"+kept.IngressId))
			require.Zero(t, copied.Get("ingress/"+gone.IngressId))
		}

		t.Log("the others outlast a restart with a new seal key, and then a backup")
		watcher.stop()
		voter.stop()
		cfg := voter.cfg
		cfg.Projects = node.ProjectsConfig{SealKey: strings.Repeat("next", 8), OldSealKey: cfg.Projects.SealKey}
		voter = runNode(t, cfg)
		shop.awaitIngress(t, voter, kept.IngressId, ingressInactive, "")
		for _, id := range []string{"default", "shop"} {
			voter.asOperator(t, http.MethodPatch, "/v1/projects/"+id, "{}") // as 'meridian projects reseal' does
		}
		archive, _ := voter.fetchBackup(t, func() {})
		voter.stop()
		restored := startRTMPMesh(t, func(c *node.Config) {
			if c.Projects.SealKey = cfg.Projects.SealKey; c.ID == "us-east" {
				_, err := backup.Restore(t.Context(), bytes.NewReader(archive), new(c.Stores()), backup.Parts{Data: true, Database: true})
				require.NoError(t, err)
			}
		}, "us-east", "ap-south")
		for app, info := range map[application]*livekit.IngressInfo{shop: kept, defaultApplication: own} {
			app.awaitIngress(t, restored[1], info.IngressId, ingressInactive, "")
			pushRTMP(t, restored[1], info.StreamKey)
			app.awaitIngress(t, restored[0], info.IngressId, ingressPublishing, "")
			requireNowhereOnDisk(t, restored[0], info.StreamKey)
		}
	})
}

func TestEncoderLeavesADrainingNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes, app := startRTMPMesh(t, nil, "us-east", "eu-west"), defaultApplication
		info := app.newStreamKey(t, nodes[0], "stage")
		obs := pushRTMP(t, nodes[1], info.StreamKey)
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		nodes[1].asOperator(t, http.MethodPost, "/v1/drain", "")
		time.Sleep(5 * time.Second)
		require.True(t, obs.connected(), "DNS may still lead here")
		obs.awaitEnd(t, 10*time.Second)
		app.awaitIngress(t, nodes[0], info.IngressId, ingressInactive, "draining")
		requireRefusedKey(t, nodes[1], info.StreamKey, "")
		pushRTMP(t, nodes[0], info.StreamKey)
		app.awaitIngress(t, nodes[1], info.IngressId, ingressPublishing, "")
	})
}

func TestCameraIsPulledAgain(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		hooks, app, camera := new(roomEventLog), defaultApplication, newRTMPCamera(t)
		nodes := startVotingRTMPMesh(t, hooks.serve(t))
		info, err := app.ingressClient(nodes[0]).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
			InputType: livekit.IngressInput_URL_INPUT, Url: camera.url, RoomName: "lobby", ParticipantIdentity: "camera", EnableTranscoding: new(false),
		})
		require.NoError(t, err)
		require.Equal(t, livekit.IngressState_ENDPOINT_BUFFERING, info.State.Status)
		app.awaitIngress(t, nodes[1], info.IngressId, ingressPublishing, "")
		time.Sleep(10 * time.Second)
		require.Equal(t, 1, camera.connections())
		require.Same(t, nodes[0], nodeWithIngress(t, nodes...))
		_, err = app.ingressClient(nodes[1]).UpdateIngress(t.Context(), &livekit.UpdateIngressRequest{IngressId: info.IngressId, Name: "n"})
		require.ErrorContains(t, err, "not reusable and cannot be modified: delete it")

		t.Log("after it has dropped, with backoff, and also if its node dies meanwhile")
		camera.switchOff()
		app.awaitIngress(t, nodes[1], info.IngressId, ingressError, "pulled again")
		time.Sleep(time.Minute)
		require.InDelta(t, 8, camera.connections(), 3)
		require.Equal(t, 1, strings.Count(nodes[0].log.String(), "ingress source lost"))
		require.Regexp(t, `ingress source lost.* err=.*\w`, nodes[0].log.String())
		require.NotContains(t, nodes[0].log.String(), "ingress source is back")
		require.NotContains(t, nodes[0].log.String(), "camera-password")
		kill(t, nodes[0])
		time.Sleep(10 * time.Second)
		camera.off.Store(false)
		app.awaitIngress(t, nodes[1], info.IngressId, ingressPublishing, "")
		time.Sleep(3 * time.Second)
		require.Equal(t, 1, strings.Count(nodes[1].log.String()+nodes[2].log.String(), "ingress source is back"))

		t.Log("by another node, if its own drains")
		leaves, stays := nodes[1], nodes[2]
		if nodeWithIngress(t, leaves, stays) == stays {
			leaves, stays = stays, leaves
		}
		leaves.asOperator(t, http.MethodPost, "/v1/drain", "")
		time.Sleep(4 * time.Second)
		require.Same(t, stays, nodeWithIngress(t, leaves, stays))
		app.awaitIngress(t, leaves, info.IngressId, ingressPublishing, "")

		t.Log("but not after its room's end")
		_, err = app.roomService(stays).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "lobby"})
		require.NoError(t, err)
		app.awaitIngress(t, leaves, info.IngressId, ingressComplete, "room has ended")
		connections := camera.connections()
		time.Sleep(20 * time.Second)
		require.Equal(t, connections, camera.connections())
		app.awaitIngress(t, leaves, info.IngressId, ingressComplete, "room has ended")
		hooks.ingressEvents(t, "started ended started ended started ended")
		requireNowhereOnDisk(t, stays, "camera-password")
	})
}

func TestProjectPullsOnlyWhatTheOperatorAllows(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		allowed, dead, other := newRTMPCamera(t), newRTMPCamera(t), newRTMPCamera(t)
		var listed []netip.Prefix
		for _, c := range []*rtmpCamera{allowed, dead} {
			at := netip.MustParseAddr(strings.Split(c.url, "/")[2])
			require.True(t, at.IsLoopback())
			listed = append(listed, netip.PrefixFrom(at, 32))
		}
		n := startRTMPMesh(t, func(c *node.Config) { c.Ingress.Networks = listed }, "us-east")[0]
		shop := n.newApplication(t, "shop")
		pull := func(app application, c *rtmpCamera, who string) (*livekit.IngressInfo, error) {
			return app.ingressClient(n).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
				InputType: livekit.IngressInput_URL_INPUT, Url: c.url, RoomName: "lobby", ParticipantIdentity: who, EnableTranscoding: new(false),
			})
		}
		for _, app := range []application{shop, defaultApplication} {
			_, err := pull(app, other, "a")
			require.ErrorContains(t, err, "ingress.networks")
			require.Zero(t, other.connections())
			info, err := pull(app, allowed, "a")
			require.NoError(t, err)
			app.awaitIngress(t, n, info.IngressId, ingressPublishing, "")
		}

		t.Log("a URL that has never delivered is tried once")
		dead.switchOff()
		info, err := pull(defaultApplication, dead, "b")
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.NotContains(t, defaultApplication.awaitIngress(t, n, info.IngressId, ingressError, "rtmp://").Error, "camera-password")
		require.Equal(t, 1, dead.connections())
	})
}

func TestPullOutlastsItsNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		app, camera := defaultApplication, newRTMPCamera(t)
		nodes := startVotingRTMPMesh(t, nil)
		info, err := app.ingressClient(nodes[1]).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
			InputType: livekit.IngressInput_URL_INPUT, Url: camera.url, RoomName: "lobby", ParticipantIdentity: "camera", EnableTranscoding: new(false),
		})
		require.NoError(t, err)
		key := app.newStreamKey(t, nodes[1], "stage")
		pushRTMP(t, nodes[1], key.StreamKey)
		time.Sleep(2 * time.Second)
		packets := app.join(t, nodes[0], "lobby", "guard", personOptions{silent: true}).counter("camera", "video")
		require.True(t, grows(packets.Load))

		t.Log("that restarts before anybody has missed it")
		kill(t, nodes[1])
		nodes[1] = runNode(t, nodes[1].cfg)
		time.Sleep(5 * time.Second)
		require.True(t, grows(packets.Load))
		require.Equal(t, 2, camera.connections())
		for _, n := range nodes {
			app.awaitIngress(t, n, key.IngressId, ingressError, "eu-west has failed")
		}

		t.Log("and a restart of the whole mesh")
		kill(t, nodes...)
		for i, n := range nodes {
			nodes[i] = runNode(t, n.cfg)
		}
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		time.Sleep(20 * time.Second)
		nodeWithIngress(t, nodes...)
		require.Equal(t, 3, camera.connections())
	})
}

func TestEndedPullsLeaveTheStore(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		api, dead := defaultApplication.ingressClient(startRTMPMesh(t, nil, "us-east")[0]), newRTMPCamera(t)
		dead.switchOff()
		for range 110 {
			_, err := api.CreateIngress(t.Context(), &livekit.CreateIngressRequest{InputType: livekit.IngressInput_URL_INPUT, Url: dead.url, RoomName: "r", ParticipantIdentity: "a"})
			require.NoError(t, err)
		}
		time.Sleep(10 * time.Second)
		list, err := api.ListIngress(t.Context(), new(livekit.ListIngressRequest))
		require.NoError(t, err)
		require.Len(t, list.Items, 100)
		require.Equal(t, 110, dead.connections())
	})
}
