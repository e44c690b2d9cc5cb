package test

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// flvFile returns video like that of an rtmpSender (Adobe's FLV specification 10.1, annex E).
func flvFile(length time.Duration) []byte {
	file := []byte("FLV\x01\x01\x00\x00\x00\x09\x00\x00\x00\x00")
	tag := func(at time.Duration, data []byte) {
		file = binary.BigEndian.AppendUint32(file, 9<<24|uint32(len(data)))
		file = binary.BigEndian.AppendUint32(file, uint32(at.Milliseconds())<<8)
		file = binary.BigEndian.AppendUint32(append(append(file, 0, 0, 0), data...), uint32(11+len(data)))
	}
	sps, pps := []byte{0x67, 0x42, 0xc0, 0x0b, 0xda, 0x0a, 0x37, 0xe4, 0x40}, []byte{0x68, 0xce, 0x0f, 0xc8}
	tag(0, slices.Concat([]byte{0x17, 0, 0, 0, 0, 1, 0x42, 0xc0, 0x0b, 0xff, 0xe1, 0, 9}, sps, []byte{1, 0, 4}, pps))
	for at := time.Duration(0); at < length; at += 100 * time.Millisecond {
		tag(at, append([]byte{0x17, 1, 0, 0, 0, 0, 0, 0, 101, 0x65}, bytes.Repeat([]byte{0x88}, 100)...))
	}
	return file
}

func TestPulledFileGoesOnAfterAFailover(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const length = 70 * time.Second
		server := testbubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "talk.flv", time.Time{}, bytes.NewReader(flvFile(length)))
		}))
		app, nodes := defaultApplication, startVotingRTMPMesh(t, nil)
		info, err := app.ingressClient(nodes[1]).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
			InputType: livekit.IngressInput_URL_INPUT, Url: server.URL, RoomName: "hall", ParticipantIdentity: "talk",
			EnableTranscoding: new(false),
		})
		require.NoError(t, err)
		began := time.Now()
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		time.Sleep(15 * time.Second)
		kill(t, nodes[1])
		time.Sleep(15 * time.Second)
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")

		t.Log("and after a restart of the whole mesh")
		kill(t, nodes[0], nodes[2])
		for i, n := range nodes {
			nodes[i] = runNode(t, n.cfg)
		}
		app.awaitIngress(t, nodes[0], info.IngressId, ingressPublishing, "")
		time.Sleep(time.Until(began.Add(length)))
		state := app.awaitIngress(t, nodes[0], info.IngressId, livekit.IngressState_ENDPOINT_COMPLETE, "")
		require.WithinDuration(t, began.Add(length), time.Unix(0, state.EndedAt), 5*time.Second)
	})
}
