package ingress

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	lkingress "github.com/livekit/protocol/ingress"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func randomInfo(r *rand.Rand) *livekit.IngressInfo {
	mostly := func(usual, rare string) string { return []string{usual, rare}[r.IntN(10)/9] }
	info := &livekit.IngressInfo{
		InputType: livekit.IngressInput(r.IntN(3)), StreamKey: "key", Url: "https://example.org/", Enabled: new(r.IntN(10) > 0),
		RoomName: mostly("stage", ""), ParticipantIdentity: mostly("obs", ""),
		Video: &livekit.IngressVideoOptions{Source: livekit.TrackSource(r.IntN(5) * r.IntN(2))},
		Audio: &livekit.IngressAudioOptions{Source: livekit.TrackSource(r.IntN(5) * r.IntN(2))},
	}
	setTranscoding(info, new(info.InputType != livekit.IngressInput_WHIP_INPUT || r.IntN(2) == 0), false)
	switch r.IntN(3) {
	case 0:
		info.Video.EncodingOptions = &livekit.IngressVideoOptions_Preset{Preset: livekit.IngressVideoEncodingPreset(r.IntN(12))}
		info.Audio.EncodingOptions = &livekit.IngressAudioOptions_Preset{Preset: livekit.IngressAudioEncodingPreset(r.IntN(3))}
	case 1:
		o := &livekit.IngressVideoEncodingOptions{VideoCodec: livekit.VideoCodec(r.IntN(5) * r.IntN(2)), FrameRate: float64(r.IntN(30) - 1)}
		for range r.IntN(4) {
			side := func() uint32 { return r.Uint32N(8)*90 + r.Uint32N(10)/9 }
			o.Layers = append(o.Layers, &livekit.VideoLayer{Quality: livekit.VideoQuality(r.IntN(3)), Width: side(), Height: side()})
		}
		info.Video.EncodingOptions = &livekit.IngressVideoOptions_Options{Options: o}
		info.Audio.EncodingOptions = &livekit.IngressAudioOptions_Options{
			Options: &livekit.IngressAudioEncodingOptions{AudioCodec: livekit.AudioCodec(r.IntN(3)), Channels: r.Uint32N(4)},
		}
	}
	return info
}

func TestIngressesAreValidatedAsByLiveKit(t *testing.T) {
	r, valid := rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		info := randomInfo(r)
		want, got := lkingress.ValidateForSerialization(info), validate(mesh.DefaultProject, info)
		if info.InputType == livekit.IngressInput_URL_INPUT {
			want = lkingress.Validate(info)
		}
		require.Equal(t, want == nil, got == nil, "%v: LiveKit: %v; here: %v", info, want, got)
		if got == nil {
			valid++
		} else if len(info.Video.GetOptions().GetLayers()) < 2 && info.ParticipantIdentity != "" && info.GetEnableTranscoding() { // Of several problems, any may be named.
			text, _, _ := strings.Cut(describe(got), ": a side has at most") // Meridian adds the limit.
			require.Equal(t, want.Error(), text)
		}
	}
	require.Greater(t, valid, 2000)
}

func TestIngressOptionsReachThePipeline(t *testing.T) {
	info := new(livekit.IngressInfo)
	setTranscoding(info, nil, false)
	require.Zero(t, optionsOf(info), "by default the stream decides")
	info.InputType = livekit.IngressInput_WHIP_INPUT
	require.True(t, optionsOf(info).Video.Transcode)

	info.Video = &livekit.IngressVideoOptions{Source: livekit.TrackSource_SCREEN_SHARE, EncodingOptions: &livekit.IngressVideoOptions_Preset{}}
	info.Audio = &livekit.IngressAudioOptions{EncodingOptions: &livekit.IngressAudioOptions_Preset{Preset: livekit.IngressAudioEncodingPreset_OPUS_MONO_64KBS}}
	o := optionsOf(info)
	require.Len(t, o.Video.Layers, 3, "the preset with the number 0 is a request too")
	require.EqualValues(t, livekit.TrackSource_SCREEN_SHARE, o.Video.Source)
	require.Equal(t, 1, o.Audio.Channels)

	info.Video.EncodingOptions = &livekit.IngressVideoOptions_Options{Options: &livekit.IngressVideoEncodingOptions{VideoCodec: livekit.VideoCodec_VP8}}
	require.Equal(t, frame.VP8, optionsOf(info).Video.Codec)
}

func TestStoredIngressOpensOnlyAsItself(t *testing.T) {
	old, _ := newKeyring([]string{"old"})
	both, _ := newKeyring([]string{"new", "old"})
	other, _ := newKeyring([]string{"", "new"})
	e, err := old.seal(entry{ID: "IN_a", Project: "shop"}, &livekit.IngressInfo{StreamKey: "SECRET"})
	require.NoError(t, err)
	data, err := json.Marshal(e)
	require.NoError(t, err)
	require.NotContains(t, string(data), "SECRET")
	require.GreaterOrEqual(t, e.size(), len(data))
	opened := func(data string, keys keyring) string {
		e, err := keys.parse(data)
		require.NoError(t, err)
		return e.info.GetStreamKey()
	}
	require.Equal(t, "SECRET", opened(string(data), both))
	require.Empty(t, opened(string(data), other))
	require.Empty(t, opened(strings.Replace(string(data), "shop", "bank", 1), both))
	require.Empty(t, opened(strings.Replace(string(data), "IN_a", "IN_b", 1), both))
	for _, bad := range []string{"{", `{"format":2}`, "null"} {
		_, err := both.parse(bad)
		require.ErrorIs(t, err, errDamaged)
	}
	_, err = keyring(nil).seal(*e, e.info)
	require.ErrorContains(t, err, "projects.seal_key")
}

// A year in which many projects pull a URL every few minutes leaves most of the store free, and the latest pulls in it.
func TestAYearOfPullsDoesNotFillTheStore(t *testing.T) {
	r, now := rand.New(rand.NewPCG(3, 4)), time.Unix(1_800_000_000, 0)
	all := []*entry{{ID: "key"}}
	for day := range 365 {
		for i := range 400 {
			now = now.Add(24 * time.Hour / 400)
			in := mesh.Project(fmt.Sprint("p", r.IntN(20)*r.IntN(2)))
			all = append(all, &entry{ID: fmt.Sprint(day, "/", i), Project: in, Ended: now.Unix(), Sealed: make([]byte, 300+day*10)})
		}
		expired, kept, bytes, ofProject := expiredPulls(all, now), []*entry{}, 0, map[mesh.Project]int{}
		for _, e := range all {
			if !expired[e.ID] {
				kept, bytes = append(kept, e), bytes+e.size()
				ofProject[e.Project]++
			}
		}
		require.Less(t, bytes, maxBytes/5)
		require.LessOrEqual(t, ofProject["p0"], maxEndedPerProject)
		require.False(t, expired["key"] || expired[all[len(all)-1].ID])
		all = kept
	}
	require.Len(t, expiredPulls(all, now.Add(25*time.Hour)), len(all)-1)
}

func TestGuessLimiterSparesEncodersThatShareAnAddress(t *testing.T) {
	g, now := newGuessLimiter(), time.Now()
	from := func(addr, key string) Encoder { return Encoder{Key: key, Addr: netip.MustParseAddr(addr)} }
	for range 1000 {
		require.True(t, g.allow(from("2001:db8::1", "withdrawn"), false, now))
	}
	require.True(t, g.allow(from("2001:db8::1", "known"), true, now))
	answered := 0
	for i := range 1000 {
		if g.allow(from(fmt.Sprintf("2001:db8::%x", i), fmt.Sprint(i)), false, now) {
			answered++
		}
	}
	require.Equal(t, guessesPerMinute-1, answered)
	require.False(t, g.allow(from("2001:db8::1", "lucky"), true, now))
	require.True(t, g.allow(from("2001:db8::1", "known"), true, now))
	require.True(t, g.allow(from("2001:db8:1::1", "lucky"), true, now))
}

func TestTranscodingIsRefusedWithItsCause(t *testing.T) {
	busy := false
	service := &Service{self: "a", transcoders: make(chan struct{}, 1), deps: Deps{Busy: func() bool { return busy }}}
	s := &Session{service: service, entry: &entry{info: &livekit.IngressInfo{EnableTranscoding: new(true)}}}
	release, err := s.takeTranscoder()
	require.NoError(t, err)
	_, err = s.takeTranscoder()
	require.ErrorContains(t, err, "recording.composers")
	release()
	release()
	busy = true
	_, err = s.takeTranscoder()
	require.ErrorContains(t, err, "too busy")
	busy = false
	_, err = s.takeTranscoder()
	require.NoError(t, err)
}

func serviceWith(entries int, in mesh.Project) *Service {
	st := &store{caughtUp: true, byID: map[string]*entry{}}
	for range entries {
		e := &entry{ID: mesh.NewID("IN_"), Project: in, Sealed: make([]byte, 150)}
		st.byID[e.ID] = e
	}
	return &Service{store: st, deps: Deps{CaughtUp: func() bool { return true }}}
}

func TestListOfIngressesHasEachOnOnePage(t *testing.T) {
	for _, total := range []int{0, pageSize, 2*pageSize + 1} {
		s, seen, pages := serviceWith(total, mesh.DefaultProject), map[string]bool{}, 0
		for q := new(livekit.ListIngressRequest); pages == 0 || q.PageToken != nil; pages++ {
			page, err := s.List(t.Context(), mesh.DefaultProject, q)
			require.NoError(t, err)
			for _, info := range page.Items {
				require.False(t, seen[info.IngressId])
				seen[info.IngressId] = true
			}
			q.PageToken = page.NextPageToken
		}
		require.Len(t, seen, total)
		require.Equal(t, max(1, (total+pageSize-1)/pageSize), pages)
	}
}

func TestProjectHasAShareOfTheIngresses(t *testing.T) {
	s := serviceWith(maxPerProject-1, "shop")
	require.NoError(t, s.checkQuota(&entry{Project: "shop"}))
	require.ErrorContains(t, s.checkQuota(&entry{Project: "shop", Sealed: make([]byte, maxBytesPerProject/2)}), "resource_exhausted")
	s.store.byID["last"] = &entry{ID: "last", Project: "shop"}
	require.ErrorContains(t, s.checkQuota(&entry{Project: "shop"}), "resource_exhausted")
	require.NoError(t, s.checkQuota(&entry{Project: "bank"}))
	s.store.byID["last"].Ended = 1
	require.NoError(t, s.checkQuota(&entry{Project: "shop"}), "a pull that is over does not count")
}
