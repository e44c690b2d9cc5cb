package signal

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Config configures a Server.
type Config struct {
	NodeID mesh.NodeID // sent to clients
	Region mesh.Region // sent to clients

	ServerVersion   string // semantic version by which SDKs enable features; default "1.13.7", the first with VP9 and AV1 simulcast
	SoftwareVersion string // version of this program, sent as debug information; may be empty

	// PublishCodecs are the codecs that clients may publish, video first. Default: VP8, H.264, VP9, AV1, H.265, Opus, PCMU and PCMA.
	PublishCodecs []Codec
	// CodecsOf returns what takes their place in the rooms of a project. It must not block. Nil: nothing does.
	CodecsOf func(mesh.Project) []Codec

	// ClientAddr returns the address of a request's client. Default: the peer address of the connection.
	ClientAddr func(*http.Request) netip.Addr
	// Revoked reports whether a token was revoked. Nil: none was.
	Revoked func(*token.Claims) bool
	// Admit returns a *RefusedError if the clients of a project may not test their connection. The Joiner decides about joins. Nil: all may.
	Admit func(mesh.Project) error

	MaxMessageBytes int64 // largest message from a client; default 1 MiB, enough for the SDP of a large room
	MessageRate     int   // messages read from a client a second; 0: no limit; default 0
	MessageByteRate int   // the same in bytes; default 0
	QueueMessages   int   // messages queued for a client, beside the room's records; default 1024
	QueueBytes      int   // the same in bytes; default 4 MiB

	JoinTimeout     time.Duration // for Joiner.Join and Joiner.Check; default 10 s
	PingInterval    time.Duration // between WebSocket pings to a silent client; default 10 s
	ReadTimeout     time.Duration // without a frame from the client; default 30 s
	WriteTimeout    time.Duration // for each MiB of a message; default 10 s
	CloseTimeout    time.Duration // from Close until the socket is closed, including the time to send the queue; default 5 s
	ShutdownTimeout time.Duration // for all connections when Run ends; default 8 s

	// ClientPingInterval is the time between two pings of a client, and ClientPingTimeout the time without an answer after which the client
	// resumes. Both are whole seconds. After a network change or the loss of a node the client's video freezes for about that long. Some SDKs
	// count from our latest message (JavaScript, Rust), others from their next ping (Swift, Android). Default 1 s and 2 s.
	ClientPingInterval time.Duration
	ClientPingTimeout  time.Duration
	// PatientPingTimeout replaces ClientPingTimeout for a client whose JoinResponse says Patient, if it is longer. Such a client gets an unsolicited
	// pong only when its ping is QuietInterval overdue, or after each QuietInterval on a lossy link. Default 6 s.
	PatientPingTimeout time.Duration
	// RarePingInterval replaces ClientPingInterval for the JavaScript SDK, which is content with unsolicited pongs, and for the Go SDK, which has no
	// timeout. Each ping wakes the node, whereas such pongs leave in batches. Default 3 s: a client keeps the interval when it resumes, and nodes of
	// earlier releases send no pongs after 2 s without a message. 0: no difference between SDKs.
	RarePingInterval time.Duration
	// QuietInterval is the time without a message to a client after which it gets an unsolicited pong, so that it does not resume while the
	// connection works. LossyInterval replaces it for clients whose link loses packets. Default 1.2 s, which answers to pings do not reach, and
	// 100 ms. A node that is late itself, or has hundreds of such clients, falls back to QuietInterval.
	QuietInterval, LossyInterval time.Duration
}

// DefaultConfig returns the defaults. NodeID has none.
func DefaultConfig() Config {
	return Config{
		ServerVersion: "1.13.7",
		PublishCodecs: []Codec{
			{MIMEType: "video/VP8"}, {MIMEType: "video/H264"}, {MIMEType: "video/VP9"}, {MIMEType: "video/AV1"}, {MIMEType: "video/H265"}, {MIMEType: "audio/opus"}, {MIMEType: "audio/PCMU"}, {MIMEType: "audio/PCMA"},
		},
		ClientAddr:         socketAddr,
		MaxMessageBytes:    mesh.MaxSignalBytes,
		QueueMessages:      1024,
		QueueBytes:         4 << 20,
		JoinTimeout:        10 * time.Second,
		PingInterval:       10 * time.Second,
		ReadTimeout:        30 * time.Second,
		WriteTimeout:       10 * time.Second,
		CloseTimeout:       5 * time.Second,
		ShutdownTimeout:    8 * time.Second,
		ClientPingInterval: time.Second,
		ClientPingTimeout:  2 * time.Second,
		PatientPingTimeout: 6 * time.Second,
		RarePingInterval:   3 * time.Second,
		QuietInterval:      1200 * time.Millisecond,
		LossyInterval:      100 * time.Millisecond,
	}
}

// Validate returns all problems of the configuration.
func (c *Config) Validate() error {
	var problems []error
	add := func(bad bool, format string, args ...any) {
		if bad {
			problems = append(problems, fmt.Errorf("signal: "+format, args...))
		}
	}
	_, err := mesh.ParseNodeID(string(c.NodeID))
	add(err != nil, "NodeID: %w", err)
	add(c.ServerVersion == "", "ServerVersion is empty: clients refuse a server without one")
	add(len(c.PublishCodecs) == 0, "PublishCodecs is empty")
	add(c.ClientAddr == nil, "ClientAddr is nil")
	add(c.MaxMessageBytes < 16<<10, "MaxMessageBytes is %d, at least 16384 are needed", c.MaxMessageBytes)
	add(c.QueueMessages < 1, "QueueMessages is %d, must be positive", c.QueueMessages)
	add(c.QueueBytes < 1, "QueueBytes is %d, must be positive", c.QueueBytes)
	for _, d := range []struct {
		name string
		d    time.Duration
	}{
		{"JoinTimeout", c.JoinTimeout},
		{"PingInterval", c.PingInterval},
		{"ReadTimeout", c.ReadTimeout},
		{"WriteTimeout", c.WriteTimeout},
		{"CloseTimeout", c.CloseTimeout},
		{"ShutdownTimeout", c.ShutdownTimeout},
		{"QuietInterval", c.QuietInterval},
		{"LossyInterval", c.LossyInterval},
	} {
		add(d.d <= 0, "%s is %v, must be positive", d.name, d.d)
	}
	add(c.PingInterval >= c.ReadTimeout, "PingInterval %v must be shorter than ReadTimeout %v", c.PingInterval, c.ReadTimeout)
	add(c.ClientPingInterval < time.Second, "ClientPingInterval is %v, at least 1s is needed", c.ClientPingInterval)
	add(c.ClientPingTimeout <= c.ClientPingInterval, "ClientPingTimeout %v must be longer than ClientPingInterval %v", c.ClientPingTimeout, c.ClientPingInterval)
	return errors.Join(problems...)
}

// pingInterval returns the time between two pings of a client.
func (c *Config) pingInterval(sdk string) time.Duration {
	if sdk == "js" || sdk == "go" {
		return max(c.RarePingInterval, c.ClientPingInterval)
	}
	return c.ClientPingInterval
}

func socketAddr(r *http.Request) netip.Addr {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		host = r.RemoteAddr
	}
	addr, _ := netip.ParseAddr(host) // the zero Addr means unknown
	return addr.Unmap()
}
