package config

import (
	"reflect"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// File is the configuration file. Zero values select the default.
//
// The comments of its fields and sections are Markdown, and become docs/reference/configuration.md. That page takes a default from the program,
// unless the comment ends with "Required." or "Default: …".
type File struct {
	// The name and location of this node.
	Node struct {
		// The name of this node, which is also in its certificate: up to 63 of a-z, 0-9 and inner hyphens. Required.
		ID string `yaml:"id"`
		// The region of this node as clients see it, such as `us-east`. Required.
		Region string `yaml:"region"`
		// The failure domain inside the region, such as a cloud's availability zone. It appears in the status and in the metrics.
		Zone string `yaml:"zone"`
		// The latitude of this node in degrees, by which clients find the nearest node. Set it unless the region has a known name such as
		// `us-east`, `eu-west` or `ap-south`. Default: that of a known region.
		Latitude *float64 `yaml:"latitude"`
		// The longitude of this node in degrees. Default: that of a known region.
		Longitude *float64 `yaml:"longitude"`

		// How long a stopping node takes at most to drain its clients to other nodes, as in a rolling upgrade.
		DrainDeadline *Duration `yaml:"drain_deadline"`
		// Marks a node whose disk ends with it, as an autoscaled one's does. It votes in Raft only while there are too few other nodes.
		Ephemeral bool `yaml:"ephemeral"`
		// A file whose first line `/readyz?rollout` shows to anyone. [Terraform's machines](../../terraform/README.md#rolling-upgrades-and-configuration-changes)
		// take turns by it.
		RolloutFile string `yaml:"rollout_file"`
	} `yaml:"node"`
	// The directory for everything that the node stores, such as the Raft log, its certificates and queued webhooks. Required.
	DataDir string `yaml:"data_dir"`
	// The API keys that sign access tokens, each with a secret of at least 32 characters. Set either `keys` or `keys_file`.
	Keys map[string]string `yaml:"keys"`
	// A YAML file with one `key: secret` on each line. The node reloads it without a restart. Only the node should be able to read the
	// file.
	KeyFile string `yaml:"keys_file"`
	// Connections to other nodes. They use one UDP port, with QUIC and mutual TLS.
	Mesh struct {
		// The UDP address and port for other nodes.
		Listen string `yaml:"listen"`
		// The address and port at which other nodes reach this one. Set it unless `mesh.listen` has a single address. With `public` or
		// `public:PORT` the node [finds its public address](../operations/configure.md#public-address-discovery), and follows it when it changes.
		// Default: `mesh.listen`.
		Advertise string `yaml:"advertise"`
		// Nodes through which this one joins the mesh, as `host:port`. One of them must be reachable. The node also remembers the nodes that
		// it has met.
		Seeds []string `yaml:"seeds"`
		// Lets this node bootstrap a new mesh. Set it on the first node. It may stay set: once there are other nodes, this one joins them.
		Bootstrap bool `yaml:"bootstrap"`
		// The file with the mesh CAs that this node trusts. It has several during a rotation. Default: `ca.crt` in `data_dir`.
		CA string `yaml:"ca"`
		// The file with this node's certificate. With a join token or an intermediate CA, the node writes and renews it. Default: `node.crt` in
		// `data_dir`.
		Cert string `yaml:"cert"`
		// The file with the key of that certificate. The node never sends it. Default: `node.key` in `data_dir`.
		Key string `yaml:"key"`
		// A file with a token from `meridian ca token`. The node uses it to get a certificate while it has no valid one.
		JoinToken string `yaml:"join_token_file"`
		// The intermediate CA, a file from `meridian ca issuer`. With it this node issues certificates to other nodes, and to itself at its first start.
		Issuer string `yaml:"issuer"`
		// Makes a single node create an intermediate CA at its first start, in `mesh-ca` under `data_dir`. The root
		// key is not kept, so set `mesh.issuer`, which replaces this CA, before you add a node. Default: `false`.
		CreateCA bool `yaml:"create_ca"`
		// The key of the [shared configuration](../operations/configure.md#shared-configuration), from `meridian init` or `meridian join`. With it
		// the node gets from its mesh the keys that its own file does not have. Default: none.
		SharedKey string `yaml:"shared_key_file"`
		// How long another node keeps sending a track after its last subscriber on this node has left.
		Linger *Duration `yaml:"linger"`
		// The number of QUIC connections for media with which a link to another node starts, from 2 to 128.
		Lanes *int `yaml:"lanes"`
		// Sends media to other nodes as encrypted UDP packets outside QUIC, on the same port. That takes less CPU time.
		Direct *bool `yaml:"direct"`
		// The timings of gossip, by which nodes learn of each other: `wan`, `lan` or `dev`.
		Profile string `yaml:"profile"`
		// One-way delays to other nodes by their mesh address, for experiments on one machine: `{"127.0.0.1:7891": 40ms}`.
		Delays map[string]string `yaml:"emulated_delays"`
	} `yaml:"mesh"`
	// The server for clients, backends and Prometheus. [Configure a node](../operations/configure.md) helps to choose a certificate.
	HTTP struct {
		// The TCP address and port for HTTP and WebSockets. Default: `0.0.0.0:443` with TLS, else `0.0.0.0:7880`.
		Listen string `yaml:"listen"`
		// The URL at which clients reach this node, beginning with `wss://` or `ws://`. The host `{public}` stands for the public address
		// that the node finds. Default: from the first of `http.tls.acme.domains`, else this node's name in `dns.zone`, else `http.listen`, else
		// the public address.
		URL string `yaml:"url"`
		// A URL that leads to this node and to others, such as a load balancer's. [The URLs that the mesh hands
		// out](../operations/configure.md#shared-url) begin with it. Default: `http.url` with `dns.zone` as its host,
		// if the certificate has that name.
		SharedURL string `yaml:"shared_url"`
		// The addresses or networks of proxies whose `X-Forwarded-For` header the node trusts, such as `10.0.0.0/8`.
		TrustedProxies []string `yaml:"trusted_proxies"`
		// The token for the console, `/v1/status`, `/v1/mesh`, `/v1/usage`, `/v1/sessions`, `/v1/projects`, `/v1/drain`, `/v1/reload`, `/v1/config`, `/v1/examine` and `/debug`, with at
		// least 16 characters. Without it they are closed.
		AdminToken string `yaml:"admin_token"`
		// Lets anyone read `/v1/status`, `/v1/mesh`, `/v1/usage`, `/v1/statistics` and `/debug`, and together with `http.open_tokens` also
		// `/v1/sessions` of the default project. A node with both and no admin token lets processes on its own machine manage projects. For development only.
		OpenStatus bool `yaml:"open_status"`
		// Lets anyone get an access token for any room from `/v1/edge`. For development only.
		OpenTokens bool `yaml:"open_tokens"`
		// Lets a caller choose the address by which it is located, with the parameter `client_ip`. For development only.
		AllowFakeAddress bool `yaml:"allow_fake_address"`
		// Serves the [metrics](metrics.md) at `/metrics`. Public addresses and proxies need the admin token.
		Metrics *bool      `yaml:"metrics"`
		TLS     tlsSection `yaml:"tls"`
	} `yaml:"http"`
	// The built-in GeoDNS server, which resolves one name to the nodes nearest to each client. It is optional.
	DNS dnsSection `yaml:"dns"`
	// The built-in TURN server, for clients whose network allows only web traffic. It shares the port of `http.listen`.
	TURN turnSection `yaml:"turn"`
	// Capacity and rate limits for the clients of this node. The value 0 turns a limit off, except `limits.tracks`. A join above a rate waits for up to 4 s and
	// is then refused. Ten seconds' worth of joins may come at once, but only half a second's worth for `limits.joins`.
	Limits struct {
		// The participants that this node carries; `meridian plan` estimates the number. Further ones are passed to other nodes. If all are
		// full, only running calls get in, with up to a quarter more.
		Participants *int `yaml:"participants"`
		// Joins per second at this node. The limit protects running calls. Default: 100 for each core.
		Joins *int `yaml:"joins"`
		// Joins per second from one IPv4 address or one IPv6 /64. Many phones share the address of their carrier.
		JoinsPerAddress *int `yaml:"joins_per_address"`
		// Joins per second with the access tokens of one API key.
		JoinsPerKey *int `yaml:"joins_per_key"`
		// Joins per second into one room.
		JoinsPerRoom *int `yaml:"joins_per_room"`
		// Joins per second of one identity into one room.
		JoinsPerParticipant *int `yaml:"joins_per_participant"`
		// Signalling messages per second from one participant, at least 20. Further ones are read later.
		Messages *int `yaml:"messages"`
		// Kilobytes of signalling per second from one participant.
		MessageKB *int `yaml:"message_kb"`
		// Kilobytes of data messages per second from one participant, at least 100. Beyond that reliable messages wait, and unreliable ones are
		// dropped.
		DataKB *int `yaml:"data_kb"`
		// Tracks that one participant publishes at once, from 1 to 64.
		Tracks *int `yaml:"tracks"`
		// Tracks that one participant receives at once. Further ones wait until others end.
		Subscriptions *int `yaml:"subscriptions"`
		// Requests per second from one address to `/v1/edge`, `/v1/edges`, `/settings/regions` and `/v1/recordings`. Further ones get status
		// 429.
		RequestsPerAddress *int `yaml:"requests_per_address"`
		// How long a new join, ring or API request waits at an overloaded node before it is refused with `Retry-After`, from 50ms to 4s. 0 turns
		// admission control off.
		QueueDelay *Duration `yaml:"queue_delay"`
	} `yaml:"limits"`
	// The ports and addresses at which clients send and receive audio and video.
	Media struct {
		// The one port for all media over UDP.
		UDPPort *int `yaml:"udp_port"`
		// The port for ICE-TCP, for clients whose network blocks UDP. With 0 there is none.
		TCPPort *int `yaml:"tcp_port"`
		// The exact IP addresses that clients get as ICE candidates. Default: the addresses of this machine, and with `mesh.advertise: public` the public
		// address too.
		Addresses []string `yaml:"addresses"`
		// STUN servers, as `host:port`, that the node asks for its public address every 5 s. Clients get that address. With a fixed
		// `mesh.advertise` they get only that and `media.addresses`, and the node does not start without it.
		STUNServers []string `yaml:"stun_servers"`
		// Interfaces and networks of this machine that clients do not get, such as `wg*` or `10.8.0.0/16`. It applies without
		// `media.addresses`.
		Exclude []string `yaml:"exclude"`
		// Offers 127.0.0.1 to clients. For development only.
		IncludeLoopback bool `yaml:"include_loopback"`
	} `yaml:"media"`
	// How the node [chooses an edge](../operations/edges.md) for a client.
	Geo geoSection `yaml:"geo"`
	// Rules for rooms. A room can have its own timeouts and its own limit, from `CreateRoom` or from a token's `roomConfig`.
	Rooms struct {
		// Lets a join open its room. With `false` a client gets only into a room that `CreateRoom` has opened, unless its token has the grant
		// `roomCreate` or comes from the [calls API](../apps/calls.md). It is the same on all nodes.
		AutoCreate *bool `yaml:"auto_create"`
		// The codecs that clients may publish: `video/VP8`, `video/H264`, `video/VP9`, `video/AV1`, `video/H265`, `audio/opus`, `audio/PCMU`,
		// `audio/PCMA`, and `audio/red` for redundant Opus. A browser that asks for another gets the first of the kind. It is the same on all
		// nodes. Default: all.
		EnabledCodecs []string `yaml:"enabled_codecs"`
		// The time after which a room closes if nobody has joined it.
		EmptyTimeout *Duration `yaml:"empty_timeout"`
		// The time after which a room closes once its last participant has left.
		DepartureTimeout *Duration `yaml:"departure_timeout"`
		// The maximum number of participants in a room in the whole mesh, without recorders and agents. With 0 there is no limit.
		MaxParticipants *uint32 `yaml:"max_participants"`
		// How many participants can be heard at the same time, from 1 to 50. In a room with more microphones, only likely speakers are
		// forwarded.
		Speakers *int `yaml:"speakers"`
		// Lets the server API unmute a participant's microphone or camera. It is the same on all nodes.
		RemoteUnmute bool `yaml:"remote_unmute"`
		// The minimum playout delay of browsers' jitter buffers, which smooths video on bad networks.
		MinPlayoutDelay *Duration `yaml:"min_playout_delay"`
		// The maximum playout delay. With 0 the browser decides.
		MaxPlayoutDelay *Duration `yaml:"max_playout_delay"`
		// Makes browsers play a participant's audio and video in sync (lip sync), which matters with a playout delay.
		SyncStreams bool `yaml:"sync_streams"`
	} `yaml:"rooms"`
	// The receivers of all events of rooms, participants and tracks. The list is the same on all nodes, and each entry has the next two keys.
	Webhooks []WebhookSection `yaml:"webhooks"`
	// Ringing, presence and history, which [Calls](../apps/calls.md) describes. These keys are the same on all nodes.
	Calls callsSection `yaml:"calls"`
	// How users of the calls API sign in, besides with [access tokens](grants.md) of your backend.
	Auth authSection `yaml:"auth"`
	// How [named operators](../operations/operators.md) sign in to the console. These keys are the same on all nodes.
	Console consoleSection `yaml:"console"`
	// Where and how rooms are recorded, which [Recording](../apps/recording.md) describes. These keys are the same on all nodes.
	Recording recordingSection `yaml:"recording"`
	// Where encoders connect, and which URLs may be pulled, as [Ingress](../apps/ingress.md) describes. Give all nodes the same ports.
	Ingress ingressSection `yaml:"ingress"`
	// How the secrets of [projects](../operations/projects.md) (tenants) are encrypted. These keys are the same on all nodes.
	Projects struct {
		// The key that encrypts projects at rest, in Raft, on disk and in backups, with at least 32 characters. `openssl rand -hex 32` makes one. Without it
		// there is only the project `default`. If it is lost, so are the API keys and credentials of all projects.
		SealKey string `yaml:"seal_key"`
		// A second key that decrypts projects, while you [rotate the seal key](../operations/security.md#replace-the-seal-key).
		OldSealKey string `yaml:"old_seal_key"`
	} `yaml:"projects"`
	// Where the [timeline of each session](../operations/sessions.md) goes. These keys are the same on all nodes, except `sessions.otlp`.
	Sessions struct {
		// Stores timelines in the database of `calls`. With `false` no more are stored or shown, and the stored ones expire.
		Store *bool `yaml:"store"`
		// How long a timeline is kept, at least 1h.
		Keep *Duration `yaml:"keep"`
		// The region in which the PostgreSQL of `calls.database` runs, for data residency. It gets the timelines of a
		// [pinned room](../operations/residency.md) only if the pin has this region.
		DatabaseRegion string `yaml:"database_region"`
		// The URL of a collector's OTLP/HTTP receiver, such as `http://collector.example:4318`. It gets the timelines of all rooms as log
		// records, with the names of people. Default: none, also if traces have a collector.
		OTLP string `yaml:"otlp"`
	} `yaml:"sessions"`
	// [Scheduled backups](../operations/backup.md#scheduled-backups) of the whole mesh.
	// Without a folder or bucket, the fixed nodes keep them.
	Backup backupSection `yaml:"backup"`
	// The node's log, which goes to standard error.
	Log struct {
		// The minimum log level: `debug`, `info`, `warn` or `error`. Default: `info`.
		Level string `yaml:"level"`
		// The log format: `text` or `json`. Default: `text`.
		Format string `yaml:"format"`
	} `yaml:"log"`
	// The [audit log](../operations/audit.md), which has a line of JSON for each administrative action.
	Audit struct {
		// A file that gets a copy of the node's lines. The node opens it again after a rotation. Default: the
		// node's log, with `"msg":"audit"` and without the names of users.
		File string `yaml:"file"`
		// How long the database keeps a line, at least 1h. Default: for ever.
		Keep *Duration `yaml:"keep"`
	} `yaml:"audit"`
	// OpenTelemetry traces that show [what delays a join](../runbook/trace-a-join.md).
	Trace struct {
		// The URL of a collector's OTLP/HTTP receiver, such as `http://collector.example:4318`. Default: OpenTelemetry's
		// [variables](#other-environment-variables), else no traces.
		OTLP string `yaml:"otlp"`
		// The share of joins that are traced, from 0 to 1.
		Sample *float64 `yaml:"sample"`
	} `yaml:"trace"`
}

// WebhookSection is an entry of webhooks.
type WebhookSection struct {
	// The URL that gets each event as a `POST`. Required.
	URL string `yaml:"url"`
	// The API key that signs the events. Adding a key does not change the default on a node that has run. Default: the first key by name.
	Key string `yaml:"key"`
}

// Duration is a duration as the file writes it.
type Duration = userinput.Duration

// KeysAt is the file that explains every configuration key.
const KeysAt = "deploy/meridian.yaml"

// Parse rejects unknown keys.
func Parse(data []byte) (File, error) {
	var f File
	err := userinput.DecodeYAML(data, &f, KeysAt)
	return f, err
}

// configKeys returns the full path of every key in the file: "mesh.listen".
func configKeys() []string { return userinput.Keys(reflect.TypeFor[File]()) }
