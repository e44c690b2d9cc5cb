package livekitconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Input is an installation of LiveKit's server, and the machine that it runs on.
type Input struct {
	File    []byte            // the text of its livekit.yaml; empty without one
	Flags   map[string]string // by Flag.Name; a repeated flag has its values joined by commas
	Environ []string          // as from os.Environ

	Addresses []Address // of the machine's interfaces that are up
	// DataDir returns the folder for the node's data. Installations on one machine differ in their HTTP port.
	DataDir func(port int) string
}

// Address is an address of an interface.
type Address struct {
	Interface string
	Addr      netip.Addr
}

// Translation is the configuration of a node that takes the place of an installation.
type Translation struct {
	YAML  []byte // a meridian.yaml with comments; it contains the secrets
	Notes []Note // ordered by verdict
}

// Note says what became of some settings.
type Note struct {
	Verdict  Verdict
	Settings []string // as their owner wrote them: "rtc.node_ip", "--node-ip" or "NODE_IP"
	Why      string   // empty for Taken
}

// translator writes the keys of a node for the settings of an installation.
type translator struct {
	*settings
	in  Input
	out document
}

// Translate returns the configuration for an installation. The error has all problems: invalid values, unknown keys, and restrictions that the
// node cannot apply.
func Translate(in Input) (Translation, error) {
	t := translator{settings: readSettings(in), in: in}
	dev := t.boolean("development", false)
	port := t.port("port", 7880)
	if port == 0 {
		t.bad("port", "clients need a port to connect to")
	}
	t.node()
	t.out.set("data_dir", in.DataDir(port), "keep it: it has the mesh's CA")
	public := t.apiKeys(dev)
	t.network(port, dev, public)
	t.rooms()
	t.limits()
	t.webhooks()
	t.ingress()
	t.log(dev)
	notes, refused := t.notes()
	if err := errors.Join(append(t.errs, refused)...); err != nil {
		return Translation{}, err
	}
	text, err := t.out.text()
	return Translation{text, notes}, err
}

func (t *translator) node() {
	t.out.set("node.id", "node-1", "")
	name := t.text("region")
	region, err := mesh.ParseRegion(strings.ToLower(strings.NewReplacer("_", "-", " ", "-", ".", "-").Replace(name)))
	if err != nil {
		region = "default"
		t.judge(Unhonoured, "the name of a region has only a-z, 0-9 and inner hyphens", "region")
	}
	if name == "" {
		t.judge(Unneeded, "it is off", "region")
	}
	t.out.set("node.region", string(region), "before you add a node: a known name such as eu-west, or set latitude and longitude")
	t.judge(Unneeded, "each node of a mesh knows its own place", "node_selector.regions")
	for _, r := range t.records("node_selector.regions", "name", "lat", "lon") {
		latitude, badLatitude := strconv.ParseFloat(r["lat"], 64)
		longitude, badLongitude := strconv.ParseFloat(r["lon"], 64)
		if r["name"] == name && badLatitude == nil && badLongitude == nil {
			t.out.set("node.latitude", latitude, "")
			t.out.set("node.longitude", longitude, "")
			t.judge(Taken, "", "node_selector.regions")
			return
		}
	}
}

// ingress takes the host of the URLs for encoders. It opens no port, which LiveKit's ingress service may still have on this machine.
func (t *translator) ingress() {
	if !t.has("ingress") {
		return
	}
	entries, _ := entriesOf(t.byPath["ingress"].value)
	if u, err := url.Parse(cmp.Or(entries["rtmp_base_url"], new(yaml.Node)).Value); err == nil && u.Hostname() != "" {
		t.out.set("ingress.host", u.Hostname(), "encoders can connect once ingress.rtmp and projects.seal_key are set")
		if env := variables(t.in.Environ); env["MERIDIAN_INGRESS_RTMP"]+env["MERIDIAN_INGRESS_RTMPS"] != "" {
			t.judge(Taken, "", "ingress")
		}
	} else if entries["whip_base_url"] != nil {
		t.judge(Unneeded, "WHIP ingresses are at /whip/v1 of the node's own URL, once MERIDIAN_PROJECTS_SEAL_KEY is set", "ingress")
	}
}

// apiKeys reports whether the installation is in development and has nothing under keys. Then it has the key that everybody knows, unless it
// has a key file, which takes precedence as with LiveKit's server.
func (t *translator) apiKeys(dev bool) (public bool) {
	secrets := map[string]string{}
	if x := t.byPath["keys"]; x != nil && (x.value.Kind != yaml.ScalarNode || x.value.Value != "") {
		if x.value.Decode(&secrets) != nil {
			t.bad("keys", `write each key on a line of its own as "key: secret", with a space after the colon`)
			return false
		}
		if slices.Contains(slices.Collect(maps.Values(secrets)), "") && t.text("key_file") == "" { // the name may contain the secret
			t.bad("keys", `a key has no secret: write it as "key: secret", with a space after the colon`)
			return false
		}
	}
	public = dev && len(secrets) == 0
	switch file := t.text("key_file"); {
	case file != "":
		env := variables(t.in.Environ)
		file = os.Expand(file, func(name string) string { return env[name] })
		if rest, ok := strings.CutPrefix(file, "~/"); ok {
			file = filepath.Join(env["HOME"], rest)
		}
		t.out.set("keys_file", file, "")
		t.judge(Unneeded, "the key file takes its place", "keys")
	case public:
		t.out.set("keys", map[string]string{token.DevKey: token.DevSecret}, "")
	case len(secrets) > 0:
		t.out.set("keys", secrets, "")
	case len(t.errs) == 0: // otherwise the keys may be in the part that could not be read
		t.errs = append(t.errs, errors.New(`keys: there is no API key: set keys or key_file, or LIVEKIT_KEYS="key: secret"; 'meridian generate-keys' makes one`))
	}
	return public
}

func (t *translator) rooms() {
	if t.has("room.auto_create") {
		t.out.set("rooms.auto_create", t.boolean("room.auto_create", true), "")
	}
	t.codecs()
	if n := t.number("room.max_participants", 0, math.MaxInt32); n > 0 {
		t.out.set("rooms.max_participants", n, "")
	}
	for _, name := range []string{"empty_timeout", "departure_timeout"} {
		if t.has("room." + name) { // with 0, LiveKit's server closes the room at its next look
			t.out.set("rooms."+name, fmt.Sprintf("%ds", max(1, t.number("room."+name, 0, math.MaxInt32))), "")
		}
	}
	if t.boolean("room.enable_remote_unmute", false) {
		t.out.set("rooms.remote_unmute", true, "")
	}
	delays := t.boolean("room.playout_delay.enabled", false)
	for _, end := range []string{"min", "max"} {
		if path := "room.playout_delay." + end; !delays {
			t.judge(Unneeded, "it is off", path)
		} else if ms := t.number(path, 0, math.MaxInt32); ms > 0 {
			t.out.set("rooms."+end+"_playout_delay", fmt.Sprintf("%dms", ms), "")
		}
	}
	if t.boolean("room.sync_streams", false) {
		t.out.set("rooms.sync_streams", true, "")
	}
}

// repairFormats may be listed among the codecs, but carry no media of their own. The node always repairs video by retransmission.
var repairFormats = []string{"video/rtx", "video/red", "video/ulpfec", "video/flexfec", "video/flexfec-03"}

func (t *translator) codecs() {
	const path = "room.enabled_codecs"
	var mimes []string
	for _, codec := range t.records(path, "mime", "fmtp_line") {
		if codec["fmtp_line"] != "" {
			t.judge(Unhonoured, "the listed codecs are enabled, but in all their profiles: fmtp_line has no effect", path)
		}
		mime := strings.ToLower(codec["mime"])
		if !slices.Contains(repairFormats, mime) && !slices.Contains(mimes, mime) {
			mimes = append(mimes, mime)
		}
	}
	if len(mimes) > 0 {
		t.out.set("rooms.enabled_codecs", mimes, "")
	} else if t.has(path) {
		t.judge(restricts, "the list enables no codec, and the node then enables all", path)
	}
}

// fixedLimits are the sizes in bytes that a node allows, by the keys with which LiveKit's server changes them.
var fixedLimits = map[string]int{
	"limit.max_metadata_size":               mesh.MaxMetadataBytes,
	"room.max_metadata_size":                mesh.MaxMetadataBytes,
	"limit.max_attributes_size":             mesh.MaxAttributesBytes,
	"limit.max_room_name_length":            mesh.MaxNameLength,
	"room.max_room_name_length":             mesh.MaxNameLength,
	"limit.max_participant_identity_length": mesh.MaxNameLength,
	"room.max_participant_identity_length":  mesh.MaxNameLength,
	"limit.max_participant_name_length":     mesh.MaxNameLength,
	"limit.signal_message_size_limit":       mesh.MaxSignalBytes,
	"limit.agent_signal_message_size_limit": mesh.MaxSignalBytes,
	"limit.max_api_request_body_size":       mesh.MaxAPIRequestBytes,
}

func (t *translator) limits() {
	for _, path := range slices.Sorted(maps.Keys(fixedLimits)) {
		ours := fixedLimits[path]
		switch theirs, why := t.number(path, ours, math.MaxInt32), fmt.Sprintf("the node always allows %d bytes", ours); {
		case theirs == 0 || theirs > ours:
			t.judge(Unhonoured, why, path)
		case theirs < ours:
			t.judge(restricts, why, path)
		}
	}
	if !t.boolean("enable_data_tracks", true) {
		t.judge(restricts, "the node always has data tracks", "enable_data_tracks")
	}
	t.out.set("limits.joins_per_address", 0, "behind a proxy all clients have one address; set http.trusted_proxies, then remove this")
}

func (t *translator) webhooks() {
	type receiver struct {
		URL string `yaml:"url"`
		Key string `yaml:"key"`
	}
	var receivers []receiver
	signer := t.text("webhook.api_key")
	for _, url := range t.list("webhook.urls") {
		if r := (receiver{url, signer}); !slices.Contains(receivers, r) {
			receivers = append(receivers, r)
		}
	}
	switch {
	case len(receivers) == 0:
		t.judge(Unneeded, "it is off", "webhook.api_key", "webhook.urls")
	case signer == "":
		t.bad("webhook.urls", "name the API key that signs the events in webhook.api_key")
	default:
		t.out.set("webhooks", receivers, "")
	}
}

func (t *translator) log(dev bool) {
	level := strings.ToLower(cmp.Or(t.text("log_level"), t.text("logging.level")))
	switch level {
	case "":
		if dev {
			level = "debug"
		}
	case "debug", "info", "warn", "error":
	case "dpanic", "panic", "fatal":
		level = "error"
	default:
		level = "" // LiveKit's server takes info too
		t.judge(Unhonoured, "the levels are debug, info, warn and error", "log_level", "logging.level")
	}
	if level != "" {
		t.out.set("log.level", level, "")
	}
	if t.boolean("logging.json", false) {
		t.out.set("log.format", "json", "")
	}
}
