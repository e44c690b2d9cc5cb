package test

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const (
	configPage = "reference/configuration.md"
	createRoom = "POST /twirp/livekit.RoomService/CreateRoom"
	listRooms  = "POST /twirp/livekit.RoomService/ListRooms"
	egress     = "POST /twirp/livekit.Egress/"
)

// pageOf asks for a page of a list that has more entries than a page may have.
func pageOf(request, entry string, fill func(m *limitMesh, i int)) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		for i := range 201 {
			fill(m, i)
		}
		time.Sleep(time.Minute) // until all is written
		return limitTrial{
			size:  func(n int) error { return m.call(m.here, testAdminToken, fmt.Sprint(request, n), nil, nil) },
			works: m.shows(testAdminToken, request+"200", nil, entry, 200),
		}
	}
}

// parameterOf is the entry of a parameter of an operator's request.
func parameterOf(says string, limit int, cause, request string, value func(n int) any) statedLimit {
	return statedLimit{page: errorsPage, says: says, max: limit, cause: cause, start: func(m *limitMesh) limitTrial {
		return limitTrial{
			size:  func(n int) error { return m.call(m.here, testAdminToken, fmt.Sprint(request, value(n)), nil, nil) },
			works: func() { m.must(m.there, testAdminToken, fmt.Sprint(request, value(limit)), nil) },
		}
	}}
}

func letters(n int) any { return filler(n) }

// spaced returns JSON with spaces behind it, so that it has n bytes.
func spaced(text string, n int) string { return text + strings.Repeat(" ", n-len(text)) }

// recordingWith starts a recording by a request with something of some size.
func recordingWith(request func(n int) object) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		m.here.signalAs(m.t, m.shop.tokenFor(m.t, "stage", "alice"))
		return limitTrial{
			size: func(n int) error {
				start := request(n)
				start["room_name"] = "stage"
				return m.call(m.here, m.backend(), egress+"StartRoomCompositeEgress", start, nil)
			},
			works: m.shows(m.backend(), egress+"ListEgress", "{}", "EGRESS_STARTING", 1),
		}
	}
}

// encodingOf is the entry of an encoding option, whose values are multiples of step.
func encodingOf(field, says string, limit, step int) statedLimit {
	return statedLimit{
		page: "apps/recording.md", says: says, max: limit / step, cause: fmt.Sprint(field, ".*", limit),
		start: recordingWith(func(n int) object {
			return object{"advanced": object{field: n * step}, "file_outputs": []object{{"filepath": "a.mp4"}}}
		}),
	}
}

func streamsOfARecording(m *limitMesh) limitTrial {
	m.here.signalAs(m.t, m.shop.tokenFor(m.t, "stage", "alice"))
	var started struct {
		ID string `json:"egress_id"`
	}
	start := object{"room_name": "stage", "stream_outputs": []object{{"protocol": "RTMP"}}}
	require.NoError(m.t, m.call(m.here, m.backend(), egress+"StartRoomCompositeEgress", start, &started))
	change := func(field string, i int) error { // There is no composer, so nothing is dialled.
		update := object{"egress_id": started.ID, field: []string{fmt.Sprint("rtmp://203.0.113.9/live/key", i)}}
		return m.call(m.here, m.backend(), egress+"UpdateStream", update, nil)
	}
	return limitTrial{
		add: func(i int) error { return change("add_output_urls", i) },
		end: func(i int) {
			for range 150 { // more than the recording lists
				require.NoError(m.t, errors.Join(change("remove_output_urls", i), change("add_output_urls", i)))
			}
			require.NoError(m.t, change("remove_output_urls", i))
		},
		works: m.shows(m.backend(), egress+"ListEgress", "{}", `"url":"rtmp://`, 16),
	}
}

var emulatedMachines = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

// receiversOfARecording names receivers in a request, each of which has to get the start.
func receiversOfARecording(m *limitMesh) limitTrial {
	var called sync.Map
	receiver := testbubble.Serve(m.t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		called.Store(r.URL.Path, true)
	}))
	trial := recordingWith(func(n int) object {
		var hooks []object
		for _, url := range numbered(receiver.URL+"/", n) {
			hooks = append(hooks, object{"url": url})
		}
		return object{"webhooks": hooks, "file_outputs": []object{{"filepath": "a.mp4"}}}
	})(m)
	trial.works = func() {
		for _, path := range numbered("/", 8) {
			require.Eventually(m.t, func() bool { _, ok := called.Load(path); return ok },
				10*time.Second, 100*time.Millisecond, "an event at %s", path)
		}
	}
	return trial
}

// sharedText takes the start of a shared configuration for the name of an API key.
func sharedText(cfg node.Config, doc sharedconfig.Document) node.Config {
	cfg.Keys = token.Keys{testKey: testSecret, strings.TrimSpace(string(doc.Text)): sharedSecret}
	with := func(next sharedconfig.Document) (node.Config, error) { return sharedText(cfg, next), nil }
	cfg.Shared = &node.SharedConfig{Key: sharedSecret, Document: doc, With: with}
	return cfg
}

var firstShared = sync.OnceValues(func() (sharedconfig.Document, error) {
	return sharedconfig.Seal(sharedSecret, 1, []byte("first"))
})

var _ = stateLimits(
	statedLimit{page: "apps/recording.md", says: "16 outputs", max: 16, cause: "16", start: streamsOfARecording},
	encodingOf("width", "160×90 to 3840×3840", 3840, 2),
	encodingOf("height", "160×90 to 3840×3840", 3840, 2),
	encodingOf("framerate", "at 1 to 60 fps", 60, 1),
	encodingOf("video_quality", "from 1 (best) to 51", 51, 1),
	encodingOf("key_frame_interval", "Up to 60 s", 60, 1),
	encodingOf("audio_bitrate", "16 to 320 kbit/s", 320, 1),
	statedLimit{
		page: "apps/hls.md", says: "`segment_duration` is 1 to 10 seconds", max: 10, cause: "segment_duration.*10",
		start: recordingWith(func(n int) object {
			return object{"segment_outputs": []object{{"protocol": 2, "segment_duration": n}}}
		}),
	},
	statedLimit{
		page: "apps/recording.md", says: "up to eight further receivers", max: 8, cause: "webhooks.*8",
		config: func(c *node.Config) { c.Media.Recording.WebhookNetworks = emulatedMachines },
		start:  receiversOfARecording,
	},
	statedLimit{
		page: "operations/sessions.md", says: "up to 200", max: 200, cause: "limit.*200",
		start: pageOf("GET /v1/sessions?limit=", `"identity":"p"`, func(m *limitMesh, i int) {
			joinSignal(m.t, m.here, fmt.Sprint("r", i), "p").leave()
		}),
	},
	statedLimit{
		page: "operations/audit.md", says: "`limit` (at most 200)", max: 200, cause: "limit.*200",
		start: pageOf("GET /v1/audit?search=counted&limit=", `"action":"room.create"`, func(m *limitMesh, i int) {
			at := []*testNode{m.here, m.there}[i%2]
			m.must(at, m.backend(), createRoom, object{"name": fmt.Sprint("counted", i)})
		}),
	},
	parameterOf("search or before has more than 256 bytes", 256, "search.*256", "GET /v1/audit?search=", letters),
	parameterOf("search is not a part of a name", 256, "search.*256", "GET /v1/sessions?search=", letters),
	parameterOf("hours is not a number from 1 to 2160", 2160, "hours.*2160",
		"GET /v1/sessions/overview?hours=", justTheNumber),
	statedLimit{
		page: "operations/operate.md", says: "for up to 120 seconds", max: 120, cause: "seconds.*120",
		start: func(m *limitMesh) limitTrial { // The CPU profiler waits in real time, so this takes another profile.
			return limitTrial{works: func() {}, size: func(n int) error {
				var profile string
				began := time.Now()
				err := m.call(m.here, testAdminToken, fmt.Sprint("GET /debug/pprof/allocs?seconds=", n), nil, &profile)
				if err == nil {
					require.GreaterOrEqual(m.t, time.Since(began), time.Duration(n)*time.Second)
					require.True(m.t, strings.HasPrefix(profile, "\x1f\x8b"), "a profile is compressed by gzip")
				}
				return err
			}}
		},
	},
	statedLimit{
		page: errorsPage, says: "the request has more than 64 KiB", max: 64 << 10, cause: "64 KiB",
		start: func(m *limitMesh) limitTrial {
			return limitTrial{
				size: func(n int) error {
					return m.call(m.here, testAdminToken, "PATCH /v1/projects/shop", spaced(`{"name":"Store"}`, n), nil)
				},
				works: m.shows(testAdminToken, "GET /v1/projects/shop", nil, `"Store"`, 1),
			}
		},
	},
	statedLimit{
		page: configPage, says: "from 2 to 128", max: 128, cause: "mesh.lanes.*128",
		config: func(c *node.Config) { c.Mesh.Lanes = 128 },
		start: func(m *limitMesh) limitTrial {
			alice := join(m.t, m.here, "r", "alice", personOptions{})
			bob := join(m.t, m.there, "r", "bob", personOptions{silent: true})
			return limitTrial{
				size: func(n int) error {
					cfg := m.here.cfg
					cfg.Mesh.Lanes = n
					return cfg.Validate()
				},
				works: func() { bob.gets(m.t, alice) },
			}
		},
	},
	statedLimit{
		page: "operations/configure.md", says: "44 KiB", max: 44 << 10, cause: "44 KiB|45056",
		config: func(c *node.Config) {
			doc, _ := firstShared()
			whole := *c
			whole.Mesh.Bootstrap = true // A reload checks the configuration, which gets its seeds only after this.
			whole = sharedText(whole, doc)
			c.Keys, c.Shared = whole.Keys, whole.Shared
		},
		start: func(m *limitMesh) limitTrial {
			time.Sleep(10 * time.Second) // until both nodes have compared their copy with Raft's
			return limitTrial{
				size: func(n int) error {
					doc, err := sharedconfig.Seal(sharedSecret, 2, fmt.Appendf(nil, "%-*s", n, "second"))
					if err != nil {
						return err
					}
					return m.call(m.here, testAdminToken, "POST /v1/config", string(doc.Sealed), nil)
				},
				works: func() {
					jwt, err := token.Mint("second", sharedSecret, signalClaims("r", "p"), time.Hour, time.Now())
					require.NoError(m.t, err)
					require.Equal(m.t, "success", m.there.mayJoin(m.t, jwt))
				},
			}
		},
	},
)

// An update that is refused for its size takes no permission either.
func TestRefusedUpdateChangesNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startRightsMesh(t, "us-east")[0]
		jwt := mintFor(t, "r", token.Claims{Identity: "alice", Attributes: map[string]string{"a": filler(8 << 10)}})
		n.signalAs(t, jwt)
		n.knows(t, "r")
		_, err := n.roomClient().UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
			Room: "r", Identity: "alice", Permission: &livekit.ParticipantPermission{CanSubscribe: true},
			Attributes: map[string]string{"b": filler(60 << 10)},
		})
		require.ErrorContains(t, err, "attributes")
		require.True(t, n.signalAs(t, jwt).joined.GetParticipant().GetPermission().GetCanPublish())
	})
}
