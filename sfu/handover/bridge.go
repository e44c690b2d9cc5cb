package handover

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/transport/v5/packetio"
)

// flightInterval is the time after which the local handshake repeats a flight. It loses packets only before Pion listens.
const flightInterval = 50 * time.Millisecond

// localCertificate is that of the local client. Pion demands one.
var localCertificate = sync.OnceValues(selfsign.GenerateSelfSigned)

// Bridge stands between a client's DTLS session and Pion's. It is safe for concurrent use.
type Bridge struct {
	remote *session
	offset uint64
	local  atomic.Pointer[session] // nil before the local handshake has keys

	toClient *packetio.Buffer             // Pion's flights, for the local client
	toPion   atomic.Pointer[func([]byte)] // nil before Pion has sent anything
	done     atomic.Bool                  // the local client is no longer needed
}

// NewBridge returns a bridge to the session of a Connection.
func NewBridge(k Keys) *Bridge {
	b := &Bridge{remote: newSession(k.Records), offset: uint64(k.Moves) << numberBits, toClient: packetio.NewBuffer()}
	b.toClient.SetLimitCount(16)
	return b
}

// SetLocal takes the keys of Pion's session, as soon as it has them.
func (b *Bridge) SetLocal(k Keys) {
	if len(k.Records) == RecordKeyBytes {
		b.local.Store(newSession(k.Records))
	}
}

// Handshake makes the local handshake with Pion, once its ICE is connected. Pion must be the server, and accept any certificate.
func (b *Bridge) Handshake(ctx context.Context) error {
	certificate, err := localCertificate()
	if err != nil {
		return fmt.Errorf("handover: local certificate: %w", err)
	}
	conn, err := dtls.ClientWithOptions(localConn{b}, &net.UDPAddr{},
		dtls.WithCertificates(certificate),
		dtls.WithInsecureSkipVerify(true), // the server is in this process
		dtls.WithCipherSuites(dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, dtls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM),
		dtls.WithFlightInterval(flightInterval))
	if err == nil {
		err = conn.HandshakeContext(ctx)
		b.done.Store(true)
		_ = conn.Close() // its alert goes nowhere
	}
	if err != nil {
		return fmt.Errorf("handover: local handshake: %w", err)
	}
	return nil
}

// IsDTLS tells DTLS from STUN and media (RFC 7983 §7).
func IsDTLS(packet []byte) bool { return len(packet) > 0 && packet[0] >= 20 && packet[0] <= 63 }

// FromClient converts a DTLS packet of the client for Pion, in place. It returns false if the packet must be dropped.
func (b *Bridge) FromClient(packet []byte) bool {
	local := b.local.Load()
	return local != nil && convert(packet, b.remote.client, local.client, 0)
}

// FromPion is a transport.Filter.
func (b *Bridge) FromPion(packet []byte, reply func([]byte)) []byte {
	if !b.done.Load() {
		b.toPion.Store(&reply)
	}
	switch local := b.local.Load(); {
	case !IsDTLS(packet):
		return packet
	case packet[0] == typeHandshake || packet[0] == typeChangeCipher:
		_, _ = b.toClient.Write(packet, nil) // if it is lost, the flight is repeated
	case local != nil:
		if out := bytes.Clone(packet); convert(out, local.server, b.remote.server, b.offset) {
			return out
		}
	}
	return nil
}

// localConn is the network of the local client.
type localConn struct{ *Bridge }

// ReadFrom implements net.PacketConn.
func (c localConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, err := c.toClient.Read(b, nil)
	return n, &net.UDPAddr{}, err
}

// WriteTo implements net.PacketConn.
func (c localConn) WriteTo(b []byte, _ net.Addr) (int, error) {
	if reply := c.toPion.Load(); reply != nil && !c.done.Load() {
		(*reply)(b)
	}
	return len(b), nil
}

// Close implements net.PacketConn.
func (c localConn) Close() error { return c.toClient.Close() }

// LocalAddr implements net.PacketConn.
func (localConn) LocalAddr() net.Addr { return &net.UDPAddr{} }

// SetDeadline implements net.PacketConn.
func (c localConn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// SetReadDeadline implements net.PacketConn.
func (c localConn) SetReadDeadline(t time.Time) error { return c.toClient.SetReadDeadline(t) }

// SetWriteDeadline implements net.PacketConn. Writes never block.
func (localConn) SetWriteDeadline(time.Time) error { return nil }
