package sfu

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"math/big"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	dtlsnet "github.com/pion/dtls/v3/pkg/net"
	"github.com/pion/dtls/v3/pkg/protocol/handshake"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	"github.com/pion/transport/v5/dpipe"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// overheard passes what arrives on a connection to an exporter, like the node's sockets.
type overheard struct {
	net.Conn
	k *srtpKeyExporter
}

func (c overheard) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.k.received(b[:n])
	return n, err
}

// dtlsHandshake establishes a DTLS connection between k's side and a client of the node, and returns the latter's state.
// The client is the DTLS server if serves.
func dtlsHandshake(t *testing.T, k *srtpKeyExporter, suite dtls.CipherSuiteID, serves bool, profile dtls.SRTPProtectionProfile) dtls.State {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	raw, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	require.NoError(t, err)
	cert := tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: key}
	a, b := dpipe.Pipe()
	shared := []dtls.Option{
		dtls.WithCertificates(cert), dtls.WithSRTPProtectionProfiles(profile), dtls.WithCipherSuites(suite), dtls.WithInsecureSkipVerify(true),
	}
	server := []dtls.ServerOption{}
	client := []dtls.ClientOption{}
	for _, o := range shared {
		server, client = append(server, o), append(client, o)
	}
	if serves {
		client = append(client, dtls.WithKeyLogWriter(k))
	} else {
		server = append(server, dtls.WithKeyLogWriter(k), dtls.WithServerHelloMessageHook(k.sent))
	}
	var left, right net.Conn = overheard{a, k}, b // the server's, the client's
	if serves {
		left, right = b, overheard{a, k}
	}
	s, err := dtls.ServerWithOptions(dtlsnet.PacketConnFromConn(left), left.RemoteAddr(), server...)
	require.NoError(t, err)
	c, err := dtls.ClientWithOptions(dtlsnet.PacketConnFromConn(right), right.RemoteAddr(), client...)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = c.Close()
		_ = s.Close()
	})
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- s.HandshakeContext(ctx) }()
	require.NoError(t, c.HandshakeContext(ctx))
	require.NoError(t, <-done)
	theirs := c
	if serves {
		theirs = s
	}
	state, ok := theirs.ConnectionState()
	require.True(t, ok)
	return state
}

// A client opens with its own exported keys what the node seals with its keys, and the reverse, for each cipher suite
// and SRTP profile, whoever is the DTLS server (RFC 5764 §4.2).
func TestExportedKeysSealForTheClient(t *testing.T) {
	for _, suite := range cipherSuites {
		if strings.Contains(suite.id.String(), "_RSA_") {
			continue // the certificate is not of that kind
		}
		for _, serves := range []bool{false, true} {
			for _, profile := range []dtls.SRTPProtectionProfile{dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80} {
				t.Run(fmt.Sprint(suite.id, serves, profile), func(t *testing.T) {
					var opensRTP *srtp.Opener
					var opensRTCP *srtp.RTCPOpener
					k := srtpKeyExporter{receive: func(rtp, rtcp srtp.Key) {
						opensRTP, opensRTCP = srtp.NewOpener(rtp), srtp.NewRTCPOpener(rtcp, 1)
					}}
					state := dtlsHandshake(t, &k, suite.id, serves, profile)
					key, reports, ok := k.sendKeys()
					require.True(t, ok)
					cfg := pion.Config{Profile: pion.ProtectionProfile(profile)}
					require.NoError(t, cfg.ExtractSessionKeysFromDTLS(&state, !serves))
					opens, err := pion.CreateContext(cfg.Keys.RemoteMasterKey, cfg.Keys.RemoteMasterSalt, cfg.Profile)
					require.NoError(t, err)
					theirs, err := pion.CreateContext(cfg.Keys.LocalMasterKey, cfg.Keys.LocalMasterSalt, cfg.Profile)
					require.NoError(t, err)

					media := rtp.Packet{Header: rtp.Header{Version: 2, PayloadType: 96, SSRC: 0xdeadbeef, SequenceNumber: 5}, Payload: []byte{1, 2, 3}}
					raw, err := media.Marshal()
					require.NoError(t, err)
					var n srtp.Scratch
					seals := srtp.NewSealer(key)
					plain, err := opens.DecryptRTP(nil, seals.Append(nil, raw[:12], raw[12:], &n, media.SSRC, 5), nil)
					require.NoError(t, err)
					require.Equal(t, raw, plain)
					sealed, err := theirs.EncryptRTP(nil, raw, nil)
					require.NoError(t, err)
					opened := make([]byte, 100)
					size, ok := opensRTP.Open(opened, sealed, 12, &n, 5)
					require.True(t, ok)
					require.Equal(t, raw, opened[:size])

					report, err := (&rtcp.SenderReport{SSRC: 7, NTPTime: 9}).Marshal()
					require.NoError(t, err)
					seals = srtp.NewSealer(reports)
					plain, err = opens.DecryptRTCP(nil, seals.AppendRTCP(nil, report, &n, 1), nil)
					require.NoError(t, err)
					require.Equal(t, report, plain)
					sealed, err = theirs.EncryptRTCP(nil, report, nil)
					require.NoError(t, err)
					plain, err = opensRTCP.Open(sealed, 0)
					require.NoError(t, err)
					require.Equal(t, report, plain)
				})
			}
		}
	}
}

// Lines of the key log that belong to another handshake or protocol version are ignored.
func TestKeyExporterIgnoresMalformedLogs(t *testing.T) {
	k := srtpKeyExporter{receive: func(srtp.Key, srtp.Key) {}}
	k.profile, k.hash = srtp.AES128GCM, prfHash(dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
	for _, line := range []string{
		"", "CLIENT_RANDOM", "CLIENT_RANDOM 00 00\n", "CLIENT_RANDOM zz zz",
		"SERVER_TRAFFIC_SECRET_0 " + hex.EncodeToString(make([]byte, 32)) + " " + hex.EncodeToString(make([]byte, 48)),
		"CLIENT_RANDOM " + hex.EncodeToString(make([]byte, 32)) + " " + hex.EncodeToString(make([]byte, 47)),
	} {
		n, err := k.Write([]byte(line))
		require.NoError(t, err)
		require.Equal(t, len(line), n)
		_, _, ok := k.sendKeys()
		require.False(t, ok, line)
	}
	_, err := k.Write([]byte("CLIENT_RANDOM " + hex.EncodeToString(make([]byte, 32)) + " " + hex.EncodeToString(make([]byte, 48)) + "\n"))
	require.NoError(t, err)
	_, _, ok := k.sendKeys()
	require.True(t, ok)
	require.Nil(t, prfHash(dtls.TLS_PSK_WITH_AES_128_CCM))
}

// The DTLS handshake takes two round trips, without a cookie (RFC 6347 §4.2.1), because ICE has verified the client's
// address.
func TestHandshakeWithoutCookie(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		var hellos, cookies atomic.Int64
		s := newSFU(t, nil)
		c := newClientOver(t, s, "PA_x", true, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) {
			c.settings = func(e *webrtc.SettingEngine) {
				e.SetDTLSClientHelloMessageHook(func(hello handshake.MessageClientHello) handshake.Message {
					hellos.Add(1)
					if len(hello.Cookie) > 0 {
						cookies.Add(1)
					}
					return &hello
				})
			}
		})
		a := mic("A")
		c.ep.Expect(a)
		c.publish(a)
		c.connected()
		require.NotZero(t, hellos.Load())
		require.Zero(t, cookies.Load())
	})
}
