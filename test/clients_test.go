package test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
)

// connectionTestClient is the client's side of a connection test, with Pion.
type connectionTestClient struct {
	told chan func(*webrtc.PeerConnection) error
}

func (c connectionTestClient) Answer(sdp string) {
	c.told <- func(pc *webrtc.PeerConnection) error {
		return pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: sdp})
	}
}

func (c connectionTestClient) Candidate(candidate string) {
	c.told <- func(pc *webrtc.PeerConnection) error {
		var init webrtc.ICECandidateInit
		if err := json.Unmarshal([]byte(candidate), &init); err != nil {
			return err
		}
		return pc.AddICECandidate(init)
	}
}

// A client can test whether its media reaches the node by UDP and by TCP, without joining a room.
func TestTryConnection(t *testing.T) {
	t.Parallel()
	n := startMeshWith(t, func(c *node.Config) { c.Media.TCPPort = int(freePort(t)) }, "eu-west")[0]
	for _, network := range []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4} {
		t.Run(network.String(), func(t *testing.T) {
			var settings webrtc.SettingEngine
			settings.SetNetworkTypes([]webrtc.NetworkType{network})
			settings.SetIncludeLoopbackCandidate(true)
			pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
			require.NoError(t, err)
			defer func() { require.NoError(t, pc.Close()) }()
			opened := make(chan struct{})
			channel, err := pc.CreateDataChannel("check", nil)
			require.NoError(t, err)
			channel.OnOpen(func() { close(opened) })
			offer, err := pc.CreateOffer(nil)
			require.NoError(t, err)
			require.NoError(t, pc.SetLocalDescription(offer))

			client := connectionTestClient{make(chan func(*webrtc.PeerConnection) error, 64)}
			// Like the web app, the client sends no candidates.
			require.NoError(t, n.Parts().Tester.Try(t.Context(), offer.SDP, client))
			hang := time.After(patience(t))
			for {
				select {
				case tell := <-client.told:
					require.NoError(t, tell(pc))
					continue
				case <-opened:
				case <-hang:
					require.Fail(t, "no media gets through", pc.ConnectionState())
				}
				break
			}
		})
	}
	require.Empty(t, n.directory.Rooms())
}
