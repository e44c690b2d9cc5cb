package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/auth"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/limits"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Config is the configuration of a node. Only the command (cmd/meridian) reads it from a file.
type Config struct {
	// ID names this node; its certificate must carry the same name. Required.
	ID mesh.NodeID
	// Region is the node's region as clients see it. Required.
	Region mesh.Region
	// Zone is the failure domain inside the region. Optional.
	Zone string
	// Latitude and Longitude of the node in degrees. Required unless Region is a well-known name, see PlaceOfRegion.
	Latitude, Longitude float64
	// DrainDeadline is how long a node that shuts down waits for its clients to move to other nodes. Default 1 min.
	DrainDeadline time.Duration
	// DataDir is the folder for the ownership log and snapshots. Required.
	DataDir string
	// Ephemeral marks a node whose DataDir ends with it, as an autoscaled one's does. Other nodes are preferred as voters.
	Ephemeral bool
	// RolloutFile has the state of the machine's updater. May be empty.
	RolloutFile string
	// Keys are the API keys and their secrets, which sign access tokens. At least one is required.
	Keys token.Keys
	// AllowShortSecrets accepts secrets of fewer than 32 bytes, as LiveKit's server does.
	AllowShortSecrets bool
	// ReadKeys is called regularly, and its result replaces Keys. Nil: the keys never change.
	// A *KeysFileError removes the keys that the file lacks.
	ReadKeys func() (token.Keys, error)
	// Reread returns the configuration as it is now, for Node.Reload. Nil: it never changes.
	Reread func() (Config, error)
	// Shared is set if the node follows the shared configuration of its mesh.
	Shared *SharedConfig
	// Digests has a digest of the value of each key of the configuration file, by which Node.Reload finds the changes.
	Digests map[string]string
	// LogLevel is the level of the node's logger, which Node.Reload sets. May be nil.
	LogLevel *slog.LevelVar
	// Audit gets a copy of this node's lines of the audit log, one per Write, from one goroutine. May be nil.
	Audit io.Writer
	// AuditFile is the path Audit writes to; the free space of its disk is watched. Empty: Audit is not a file.
	AuditFile string
	// AuditKeep is how long the database keeps a line of the audit log. Default 0: for ever.
	AuditKeep time.Duration
	// Version of the software, published to the other nodes.
	Version string

	Mesh  MeshConfig
	HTTP  HTTPConfig
	Media MediaConfig
	Geo   GeoConfig
	Rooms RoomsConfig
	DNS   DNSConfig
	Trace trace.Config
	TURN  TURNConfig
	Calls calls.Config
	Auth  auth.Config

	Ingress  ingress.Config
	Console  ConsoleConfig
	Limits   limits.Config
	Sessions journal.Config
	Projects ProjectsConfig
	Backup   backup.Schedule

	// Networks are the operator's rules on where addresses are. The same on all nodes.
	Networks []NetworkRule
	// Webhooks get the events of all rooms. The same on all nodes.
	Webhooks []Webhook
	// Checks sets how often the node checks itself. For tests.
	Checks Checks
	// Host is an emulated machine whose ports take the place of the system's, for the mesh, HTTP and media. For tests.
	Host Host
}

// Checks contains the intervals at which a node checks itself. Zero selects the default.
type Checks struct {
	Warnings     time.Duration // for problems that need an operator
	Identity     time.Duration // of the node's certificate
	Reachability time.Duration // from the start to the first check that clients can reach the node
	Health       time.Duration // for whether it serves clients well
}

// MeshConfig configures the connections to other nodes.
type MeshConfig struct {
	// Listen is the UDP address and port for other nodes.
	Listen netip.AddrPort
	// Advertise is the UDP address and port that other nodes connect to. Default: Listen.
	Advertise netip.AddrPort
	// PublicPort, unless it is 0, takes the place of Advertise: other nodes connect to this port of the public address that the node finds.
	PublicPort uint16
	// Seeds are the host:port of nodes that this one joins the mesh through. One running member is enough.
	Seeds []string
	// Bootstrap lets this node found a new mesh if it finds none.
	Bootstrap bool
	// CAFile, CertFile and KeyFile are PEM files: the trusted mesh CAs, this node's certificate and its key. Required.
	CAFile, CertFile, KeyFile string
	// JoinTokenFile contains a token created by 'meridian ca token', with which the node gets its first certificate. Optional.
	JoinTokenFile string
	// IssuerFile contains an issuer created by 'meridian ca issuer', with which this node signs its own certificate and those of others. Optional.
	IssuerFile string
	// Linger is how long a flow from another node stays open after its last subscriber on this node has left.
	Linger time.Duration
	// Lanes is the number of QUIC connections of a link that carry media.
	Lanes int
	// Direct sends media to nodes that support it as UDP packets outside QUIC, encrypted with keys from the QUIC handshake. That takes less
	// CPU time than QUIC DATAGRAM frames, which are used otherwise.
	Direct bool
	// WrapSocket, if set, wraps the UDP socket for other nodes, as for emulated delays. It takes over the socket,
	// and closes it on an error.
	WrapSocket func(net.PacketConn) (net.PacketConn, error)
	// Profile selects the gossip timings: "wan" (default), "lan" or "dev".
	Profile string
}

// HTTPConfig configures the HTTP server for clients, applications and metrics scrapers.
type HTTPConfig struct {
	// Listen is the TCP address and port of HTTP and WebSocket.
	Listen netip.AddrPort
	// ClientURL is the base URL clients connect to: ws://… or wss://…. Default without TLS: ws:// and Listen. Default with TLS: wss://
	// and the first domain of the certificate, or else this node's name in DNSConfig.Zone. The host {public} stands for the public address
	// that the node finds.
	ClientURL string
	// SharedURL leads to this node and to others, and begins the URLs that the mesh hands out. Default: ClientURL with
	// DNSConfig.Zone as its host, if the certificate has that name.
	SharedURL string
	// TLS configures the certificate that clients see.
	TLS TLSConfig
	// TrustedProxies are the proxies whose X-Forwarded-For header is used.
	TrustedProxies []netip.Prefix
	// AdminToken is required for /v1/status, /v1/mesh (the console) and /debug. Empty: they are disabled unless OpenStatus is set.
	AdminToken string
	// OpenStatus serves /v1/status, /v1/mesh and /debug to anyone. For development.
	OpenStatus bool
	// OpenTokens issues an access token to anyone at /v1/edge. For development.
	OpenTokens bool
	// AllowFakeAddress lets callers choose the address they are located by (client_ip, X-Meridian-Client-IP). For development.
	AllowFakeAddress bool
	// Metrics serves /metrics.
	Metrics bool
}

// MediaConfig configures the ports and addresses for the media of clients, and its recording.
type MediaConfig struct {
	// UDPPort is the single port for all media over UDP.
	UDPPort int
	// TCPPort is for ICE-TCP, used by clients whose network blocks UDP; 0 disables it.
	TCPPort int
	// Addresses are the only addresses offered to clients, such as the public address behind a 1:1 NAT. Default: the reachable addresses of
	// this machine, see Config.MediaOffer.
	Addresses []netip.Addr
	// STUNServers are asked for the node's public address, as host:port. Default: none.
	STUNServers []string
	// Exclude names interfaces (docker0, wg*) and networks (10.8.0.0/16) whose addresses are not offered to clients.
	Exclude []string
	// IncludeLoopback offers 127.0.0.1 to clients. For development.
	IncludeLoopback bool
	// Codecs are the MIME types of the codecs that clients may publish, such as video/VP8; audio/red allows redundant audio. Empty: all.
	Codecs []string
	// MaxClients replaces sfu.Config.MaxEndpoints unless it is 0. The configuration file has no key for it.
	MaxClients int
	// Recording configures how media is recorded.
	Recording recording.Config
}

// GeoConfig configures how edges are chosen for clients.
type GeoConfig struct {
	// Database is the path of a GeoIP2 or GeoLite2 City file. Empty: the small embedded database.
	Database string
	// NoLearning keeps no round trips of clients' networks, and deletes those that were kept.
	NoLearning bool
	// NoMoves leaves the calls of this node where they are, also if another edge is much nearer.
	NoMoves bool
}

// NetworkRule places ranges of addresses in a region or on the map.
type NetworkRule = nearest.Rule

// RoomsConfig contains the defaults for rooms that are created without these settings, and the node's rules for rooms.
type RoomsConfig struct {
	// EmptyTimeout is the time after which a room ends if no participant has ever joined.
	EmptyTimeout time.Duration
	// DepartureTimeout is the time from the departure of the last participant to the end of the room.
	DepartureTimeout time.Duration
	// MaxParticipants limits the participants of a room; 0: no limit.
	MaxParticipants uint32
	// Speakers is the number of participants that can be heard at the same time, 1 to 50. In a room with more microphones, only the audio of
	// participants who speak, or probably start to, is forwarded. Default 5.
	Speakers int
	// RemoteUnmute lets the server API unmute a track that its participant muted. Otherwise only the participant can.
	RemoteUnmute bool
	// NoAutoCreate refuses a join to a room that is not open, unless its token has the grant roomCreate or belongs to a call.
	NoAutoCreate bool
	// MinPlayoutDelay and MaxPlayoutDelay bound how long clients wait before they show a picture; both 0: the client decides.
	MinPlayoutDelay, MaxPlayoutDelay time.Duration
	// SyncStreams asks clients to play the audio and video of a participant in step.
	SyncStreams bool
}

// DefaultConfig returns the defaults. Required fields are left empty.
func DefaultConfig() Config {
	return Config{
		Version:       "dev",
		DrainDeadline: time.Minute,
		Mesh: MeshConfig{
			Listen:  netip.AddrPortFrom(netip.IPv4Unspecified(), 7946),
			Linger:  3 * time.Second,
			Lanes:   2,
			Direct:  true,
			Profile: "wan",
		},
		HTTP:  HTTPConfig{Listen: netip.AddrPortFrom(netip.IPv4Unspecified(), 7880), Metrics: true},
		Media: MediaConfig{UDPPort: 7882, TCPPort: 7881, Recording: recording.DefaultConfig()},
		Trace: trace.Config{Sample: 1},
		TURN:  TURNConfig{MaxMbit: 20},
		Calls: calls.DefaultConfig(),

		Limits:   limits.DefaultConfig(),
		Backup:   backup.DefaultSchedule(),
		Sessions: journal.DefaultConfig(),
		Rooms:    RoomsConfig{EmptyTimeout: 5 * time.Minute, DepartureTimeout: 20 * time.Second, Speakers: 5},
	}
}

// Validate returns all problems of the configuration, each with the name of the field, or nil.
func (c *Config) Validate() error {
	filled := c.withURLs()
	c = &filled
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if _, err := mesh.ParseNodeID(string(c.ID)); err != nil {
		bad("node.id: %w", err)
	}
	if _, err := mesh.ParseRegion(string(c.Region)); err != nil {
		bad("node.region: %w", err)
	}
	if c.Latitude < -90 || c.Latitude > 90 || c.Longitude < -180 || c.Longitude > 180 {
		bad("node.latitude, node.longitude: %g, %g is not a place on Earth", c.Latitude, c.Longitude)
	} else if c.lacksPlace() && !c.Mesh.solitary() {
		bad("node.latitude, node.longitude: say where region %q is (it is not one of the known regions)%s", c.Region, suggestRegion(c.Region))
	}
	if c.DrainDeadline < 0 {
		bad("node.drain_deadline: must not be negative")
	}
	if c.Ephemeral && c.Calls.DatabaseNode == c.ID {
		bad("calls.database_node: this node has node.ephemeral, so the database would end with it: name a node that keeps its disk")
	}
	if c.AuditKeep != 0 && c.AuditKeep < time.Hour {
		bad("audit.keep: must be at least 1h, or 0 for ever, not %s", c.AuditKeep)
	}
	if c.DataDir == "" {
		bad("data_dir: say in which folder the node keeps its data")
	}
	if err := c.checkKeys(c.Keys); err != nil {
		bad("keys: %w", err)
	}
	errs = append(errs, c.Mesh.validate(), c.HTTP.validate(), c.validateTLS(), c.Media.validate(), c.DNS.validate(), c.portConflicts(), c.Trace.Validate(), c.validateWebhooks())
	errs = append(errs, c.TURN.validate(), c.Limits.Validate(), c.Calls.Validate(), c.Auth.Validate(), c.validateConsole(), c.Media.Recording.Validate(), c.validateRoomRules())
	errs = append(errs, nearest.CheckRules(c.Networks), c.validatePublicAddress(), c.validateSessions(), c.Projects.validate(), c.Backup.Validate(c.Stores()))
	errs = append(errs, c.Ingress.Validate())
	if c.Ingress.RTMPS.IsValid() && !c.HTTP.TLS.On() {
		bad("ingress.rtmps: needs the node's certificate: set http.tls.mode to acme or files, or let a proxy pass TLS on to ingress.rtmp")
	}
	if in := &c.Ingress; (in.RTMP.IsValid() || in.RTMPS.IsValid() || in.SRT.IsValid()) && c.Projects.SealKey == "" {
		bad("ingress: its listeners need projects.seal_key, which encrypts stream keys: set it to the output of 'openssl rand -hex 32', the same on all nodes")
	}
	if c.Rooms.EmptyTimeout <= 0 || c.Rooms.DepartureTimeout <= 0 {
		bad("rooms: empty_timeout and departure_timeout must be positive")
	}
	if c.Rooms.Speakers < 1 || c.Rooms.Speakers > 50 {
		bad("rooms.speakers: must be 1 to 50, not %d", c.Rooms.Speakers)
	}
	return errors.Join(errs...)
}

func (c *MeshConfig) validate() error {
	var errs []error
	if !c.Listen.IsValid() {
		errs = append(errs, errors.New("mesh.listen: must be an address and port, such as 0.0.0.0:7946"))
	}
	if advertise := c.advertise(); c.PublicPort == 0 && (!advertise.IsValid() || advertise.Addr().IsUnspecified() || advertise.Port() == 0) {
		errs = append(errs, errors.New("mesh.advertise: set the address and port at which other nodes reach this one (mesh.listen is not a single address), "+
			"or public to have the node find it"))
	}
	for _, f := range []struct{ key, value string }{{"mesh.ca", c.CAFile}, {"mesh.cert", c.CertFile}, {"mesh.key", c.KeyFile}} {
		if f.value == "" {
			errs = append(errs, fmt.Errorf("%s: name the file", f.key))
		}
	}
	for _, seed := range c.Seeds {
		if host, port, err := net.SplitHostPort(seed); err != nil || host == "" || strings.Trim(port, "0123456789") != "" || strings.ContainsAny(host, " /") {
			errs = append(errs, fmt.Errorf("mesh.seeds: %q is not the address of a node: write it as eu-west-1.example.org:7946", seed))
		}
	}
	if len(c.Seeds) == 0 && !c.Bootstrap {
		errs = append(errs, errors.New("mesh.seeds: name a node of the mesh to join, or set mesh.bootstrap: true on the first node of a new mesh"))
	}
	if c.Lanes < 2 || c.Lanes > 128 {
		errs = append(errs, fmt.Errorf("mesh.lanes: must be 2 to 128, not %d", c.Lanes))
	}
	if c.Linger <= 0 {
		errs = append(errs, errors.New("mesh.linger: must be positive"))
	}
	switch c.Profile {
	case "wan", "lan", "dev":
	default:
		errs = append(errs, fmt.Errorf("mesh.profile: %q is none of wan, lan, dev", c.Profile))
	}
	return errors.Join(errs...)
}

// solitary reports whether the node founds a mesh that no other machine can join. Clients then have no choice of node, so its place is not needed.
func (c *MeshConfig) solitary() bool {
	return c.Bootstrap && len(c.Seeds) == 0 && c.Listen.Addr().IsLoopback()
}

func (c *MeshConfig) advertise() netip.AddrPort {
	if c.Advertise.IsValid() {
		return c.Advertise
	}
	return c.Listen
}

func (c *HTTPConfig) validate() error {
	var errs []error
	if !c.Listen.IsValid() {
		errs = append(errs, errors.New("http.listen: must be an address and port, such as 0.0.0.0:7880"))
	}
	if c.AdminToken != "" && len(c.AdminToken) < api.MinAdminToken {
		errs = append(errs, fmt.Errorf("http.admin_token: has %d characters, but needs at least %d: 'openssl rand -hex 16' creates one", len(c.AdminToken), api.MinAdminToken))
	}
	u, err := url.Parse(c.clientURL())
	switch {
	case err != nil:
		errs = append(errs, fmt.Errorf("http.url: %w", err))
	case u.Scheme != "ws" && u.Scheme != "wss":
		errs = append(errs, fmt.Errorf("http.url: must begin with wss:// or ws://, not %q", c.ClientURL))
	case u.Hostname() == "" || u.Hostname() == "0.0.0.0" || u.Hostname() == "::":
		errs = append(errs, errors.New("http.url: set the URL at which clients reach this node, such as wss://fra1.example.org"))
	}
	return errors.Join(append(errs, c.validateSharedURL())...)
}

// clientURL returns the URL for clients as far as the configuration tells it. A running node has publicAddress.clientURL.
func (c *HTTPConfig) clientURL() string { return c.clientURLAt(netip.Addr{}) }

// clientURLAt returns the URL for clients of a node with a public address.
func (c *HTTPConfig) clientURLAt(public netip.Addr) string {
	host := "localhost"
	if public.Is4() {
		host = public.String()
	} else if public.IsValid() {
		host = "[" + public.String() + "]"
	}
	if c.ClientURL != "" {
		return strings.Replace(c.ClientURL, publicHost, host, 1)
	}
	return "ws://" + c.Listen.String()
}
