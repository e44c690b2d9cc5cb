package meridian

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/meridian-sfu/meridian/"

// leaves import only other leaves of this module. Every package may import them.
var leaves = []string{
	"internal/account", "internal/audit", "internal/dialguard", "internal/disk", "internal/ffmpeg", "internal/gctuning", "internal/httpapi", "internal/logonce", "internal/media/congestion",
	"internal/media/prefetch", "internal/media/rtpframe", "internal/media/rtpstream", "internal/media/srtp", "internal/media/udpbatch", "internal/media/videoheader", "internal/mesh",
	"internal/metric", "internal/osprocess", "internal/overload", "internal/project", "internal/ratelimit", "internal/seal", "internal/session", "internal/sharedconfig",
	"internal/stats", "internal/streamurl", "internal/token", "internal/trace", "internal/userinput", "internal/wait",
}

// allowed lists the packages of this module that each package may import besides the leaves. A new package needs an entry here, and
// a part in ARCHITECTURE.md.
var allowed = map[string][]string{
	"": {},

	"admission": {"internal/cluster", "internal/meshnet", "internal/meshpb/admissionpb"},

	"bench/bill":               {"bench/internal/browser", "bench/plan", "bench/stage", "bench/wan"},
	"bench/calibrate":          {"bench/load", "bench/plan", "internal/apiclient"},
	"bench/call":               {"bench/internal/browser", "bench/internal/label", "bench/internal/problems", "bench/stage", "bench/wan", "internal/apiclient", "internal/testkit/cellular", "internal/testkit/testnet"},
	"bench/chaos":              {"bench/chaos/internal/sim", "bench/internal/browser", "bench/internal/machine", "bench/stage", "bench/wan", "internal/apiclient", "internal/session/verdict", "internal/testkit/testnet", "internal/testkit/tests3", "node/api"},
	"bench/chaos/internal/sim": {"internal/apiclient", "internal/testkit/testnet", "internal/testkit/testpasskey", "node/api"},
	"bench/churn":              {"bench/internal/problems", "bench/load", "internal/apiclient"},
	"bench/failover":           {"bench/internal/problems", "cascade", "cascade/route", "cascade/upstream", "internal/meshnet", "internal/testkit/testnet"},
	"bench/fairness":           {"bench/internal/child", "bench/internal/problems", "bench/trunk", "bench/wan", "internal/testkit/testnet"},
	"bench/ingest":             {"bench/internal/browser", "bench/load", "bench/stage", "internal/apiclient"},
	"bench/internal/browser":   {"bench/stage"},
	"bench/internal/child":     {},
	"bench/internal/label":     {},
	"bench/internal/machine":   {},
	"bench/internal/problems":  {},
	"bench/join":               {"bench/internal/browser", "bench/internal/label", "bench/internal/problems", "bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/floor":              {"bench/load", "internal/media/srtp", "internal/media/udpbatch"},
	"bench/load":               {},
	"bench/plan":               {"bench/internal/problems"},
	"bench/probe":              {"bench/internal/browser", "bench/stage", "bench/wan", "internal/apiclient", "internal/testkit/testnet"},
	"bench/record":             {"bench/load", "internal/apiclient", "recording/storage", "recording/timeline", "recording/track"},
	"bench/rehearsal":          {"bench/wan", "geo", "internal/apiclient", "internal/testkit/testnet"},
	"bench/rings":              {"bench/load", "internal/testkit/testpush"},
	"bench/rooms":              {"bench/internal/problems", "internal/apiclient"},
	"bench/scenes":             {"bench/internal/browser", "bench/internal/label", "bench/internal/problems", "bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/soak":               {"bench/internal/problems", "cascade", "internal/meshnet", "internal/testkit/testnet"},
	"bench/stage":              {"bench/internal/machine", "bench/wan", "internal/apiclient", "internal/testkit/testnet"},
	"bench/trunk":              {"bench/internal/child", "bench/internal/machine", "bench/internal/problems", "cascade", "internal/meshnet", "internal/testkit/testnet"},
	"bench/wan":                {"bench/internal/machine", "internal/testkit/netns", "internal/testkit/testnet"},

	"calls":                   {"calls/call", "calls/internal/denylist", "calls/internal/wal", "calls/peers", "calls/push", "calls/store", "calls/user", "internal/cluster", "internal/db", "internal/db/sqldb", "internal/db/writebehind"},
	"calls/api":               {"calls", "calls/auth", "calls/call", "calls/internal/photo", "calls/internal/workers", "calls/store", "calls/user"},
	"calls/auth":              {"calls/call", "calls/user"},
	"calls/call":              {},
	"calls/internal/denylist": {"calls/user"},
	"calls/internal/photo":    {},
	"calls/internal/wal":      {},
	"calls/internal/workers":  {},
	"calls/peers":             {"calls/internal/workers", "internal/cluster"},
	"calls/push":              {"calls/call", "calls/user"},
	"calls/store":             {"calls/call", "calls/user", "internal/db/sqldb"},
	"calls/test":              {},
	"calls/user":              {},

	"cascade":                   {"cascade/internal/*", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/internal/carrier":  {"internal/meshnet"},
	"cascade/internal/fec":      {"cascade/internal/loss", "cascade/internal/stats", "cascade/internal/wire", "cascade/internal/work"},
	"cascade/internal/flowid":   {"cascade/internal/wire"},
	"cascade/internal/layers":   {},
	"cascade/internal/linktest": {"cascade/internal/carrier", "cascade/internal/wire", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/internal/liveness": {},
	"cascade/internal/loss":     {},
	"cascade/internal/rate":     {"cascade/internal/wire"},
	"cascade/internal/receiver": {"cascade/internal/*", "internal/meshpb/cascadepb"},
	"cascade/internal/sender":   {"cascade/internal/*", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/internal/stats":    {},
	"cascade/internal/watch":    {},
	"cascade/internal/wire":     {"cascade/internal/stats", "internal/meshpb/cascadepb"},
	"cascade/internal/work":     {},
	"cascade/route":             {},
	"cascade/test":              {},
	"cascade/upstream":          {"cascade", "cascade/route"},

	"cmd/internal/admin":                {"admission", "calls/store", "calls/user", "cmd/internal/cli", "cmd/internal/config", "cmd/internal/devmesh", "cmd/internal/nodeapi", "internal/meshnet", "internal/session/report", "internal/session/verdict", "node", "node/api", "node/backup", "recording/compose", "recording/storage", "recording/timeline"},
	"cmd/internal/bench":                {"internal/testkit/cellular", "bench/bill", "bench/calibrate", "bench/call", "bench/floor", "bench/chaos", "bench/churn", "bench/failover", "bench/fairness", "bench/ingest", "bench/join", "bench/load", "bench/plan", "bench/probe", "bench/record", "bench/rehearsal", "bench/rings", "bench/rooms", "bench/scenes", "bench/soak", "bench/stage", "bench/trunk", "cmd/internal/bench/audience", "cmd/internal/bench/replay", "cmd/internal/bench/servicecost", "cmd/internal/bench/surge", "cmd/internal/cli", "cmd/internal/plan/siting", "cmd/internal/config", "cmd/internal/devmesh", "geo", "internal/apiclient", "node", "node/api"},
	"cmd/internal/bench/audience":       {"bench/load"},
	"cmd/internal/bench/replay":         {"cmd/internal/world", "geo", "geo/nearest"},
	"cmd/internal/bench/servicecost":    {"bench/calibrate", "bench/load", "bench/plan", "bench/record", "bench/rings", "cmd/internal/bench/audience"},
	"cmd/internal/bench/surge":          {"bench/load", "bench/rings"},
	"cmd/internal/cli":                  {},
	"cmd/internal/config":               {"admission", "calls", "calls/auth", "calls/push", "cmd/internal/cli", "cmd/internal/config/livekitconfig", "geo", "internal/meshnet", "node", "node/backup", "node/certificate", "node/turn", "recording", "recording/storage"},
	"cmd/internal/config/livekitconfig": {},
	"cmd/internal/devmesh":              {"bench/chaos", "cmd/internal/cli", "cmd/internal/config", "internal/apiclient", "internal/meshnet", "node"},
	"cmd/internal/nodeapi":              {"cmd/internal/cli", "cmd/internal/config", "internal/apiclient", "node"},
	"cmd/internal/plan":                 {"bench/plan", "cmd/internal/cli", "cmd/internal/nodeapi", "cmd/internal/plan/observed", "cmd/internal/plan/siting", "cmd/internal/plan/tfconfig", "internal/usage"},
	"cmd/internal/plan/observed":        {"bench/plan", "cmd/internal/world", "geo", "internal/usage"},
	"cmd/internal/plan/siting":          {"bench/plan", "cmd/internal/world", "geo"},
	"cmd/internal/plan/tfconfig":        {"bench/plan"},
	"cmd/internal/serve":                {"admission", "cmd/internal/cli", "cmd/internal/config", "cmd/internal/config/livekitconfig", "cmd/internal/devmesh", "cmd/internal/nodeapi", "internal/meshnet", "node", "node/api", "node/certificate", "recording/storage"},
	"cmd/internal/setup":                {"admission", "cmd/internal/cli", "cmd/internal/config", "cmd/internal/nodeapi", "deploy/systemd", "geo", "geo/nameserver", "internal/apiclient", "internal/meshnet", "node", "node/api", "node/certificate"},
	"cmd/internal/world":                {"geo"},
	"cmd/meridian":                      {"cmd/internal/admin", "cmd/internal/bench", "cmd/internal/cli", "cmd/internal/plan", "cmd/internal/serve", "cmd/internal/setup"},

	"deploy":         {},
	"deploy/grafana": {},
	"deploy/helm":    {},
	"deploy/systemd": {},
	"deploy/sbom":    {},

	"geo":            {},
	"geo/mkdb":       {},
	"geo/nameserver": {"geo"},
	"geo/nearest":    {"geo", "internal/cluster"},

	"gossip":           {"internal/meshnet", "internal/meshpb/gossippb"},
	"gossip/ownership": {"internal/meshnet", "internal/meshpb/ownershippb"},

	"ingress":                   {"ingress/internal/*", "internal/cluster", "internal/participant"},
	"ingress/internal/frame":    {},
	"ingress/internal/input":    {"ingress/internal/frame"},
	"ingress/internal/pipeline": {"ingress/internal/frame", "internal/participant"},
	"ingress/internal/rtpinput": {"ingress/internal/frame"},

	"internal/account":                    {},
	"internal/apiclient":                  {},
	"internal/audit":                      {},
	"internal/cluster":                    {"internal/meshnet", "internal/meshpb/clusterpb"},
	"internal/db":                         {"internal/cluster", "internal/db/sqldb"},
	"internal/db/sqldb":                   {},
	"internal/db/writebehind":             {},
	"internal/dialguard":                  {},
	"internal/disk":                       {},
	"internal/ffmpeg":                     {},
	"internal/gctuning":                   {},
	"internal/httpapi":                    {},
	"internal/logonce":                    {},
	"internal/media/congestion":           {},
	"internal/media/prefetch":             {},
	"internal/media/rtpframe":             {},
	"internal/media/rtpstream":            {},
	"internal/media/srtp":                 {},
	"internal/media/udpbatch":             {},
	"internal/media/videoheader":          {},
	"internal/mesh":                       {},
	"internal/meshnet":                    {},
	"internal/meshpb/admissionpb":         {},
	"internal/meshpb/agentspb":            {},
	"internal/meshpb/cascadepb":           {},
	"internal/meshpb/challengepb":         {},
	"internal/meshpb/clusterpb":           {},
	"internal/meshpb/directorypb":         {},
	"internal/meshpb/gossippb":            {},
	"internal/meshpb/handoverpb":          {},
	"internal/meshpb/knockpb":             {},
	"internal/meshpb/ownershippb":         {},
	"internal/meshpb/revocationpb":        {},
	"internal/meshpb/surveypb":            {},
	"internal/meshpb/webhookpb":           {},
	"internal/metric":                     {},
	"internal/osprocess":                  {},
	"internal/overload":                   {},
	"internal/participant":                {},
	"internal/project":                    {},
	"internal/ratelimit":                  {},
	"internal/seal":                       {},
	"internal/session":                    {},
	"internal/session/report":             {"internal/session/verdict"},
	"internal/session/verdict":            {},
	"internal/sharedconfig":               {},
	"internal/stats":                      {},
	"internal/streamurl":                  {},
	"internal/testkit/cellular":           {"internal/testkit/testnet"},
	"internal/testkit/clustertest":        {"internal/cluster", "internal/meshnet", "internal/testkit/testbubble", "internal/testkit/testnet"},
	"internal/testkit/netns":              {},
	"internal/testkit/reference":          {},
	"internal/testkit/testacme":           {},
	"internal/testkit/testbubble":         {"internal/testkit/testnet"},
	"internal/testkit/testbubble/pionnet": {"internal/testkit/testnet"},
	"internal/testkit/testdb":             {"internal/testkit/testneed"},
	"internal/testkit/testhosts":          {"internal/apiclient", "internal/meshnet", "internal/testkit/netns", "internal/testkit/testneed"},
	"internal/testkit/testlog":            {},
	"internal/testkit/testneed":           {"internal/testkit/netns"},
	"internal/testkit/testnet":            {},
	"internal/testkit/testnode":           {"internal/meshnet", "internal/testkit/testlog", "internal/testkit/testneed", "node"},
	"internal/testkit/testpage":           {},
	"internal/testkit/testpasskey":        {},
	"internal/testkit/testpush":           {},
	"internal/testkit/tests3":             {},
	"internal/testkit/testscript":         {},
	"internal/token":                      {},
	"internal/trace":                      {},
	"internal/usage":                      {},
	"internal/userinput":                  {},
	"internal/wait":                       {},

	"node":                      {"admission", "calls", "calls/api", "calls/auth", "calls/call", "calls/push", "cascade", "cascade/route", "cascade/upstream", "geo", "geo/nameserver", "geo/nearest", "gossip", "gossip/ownership", "ingress", "internal/cluster", "internal/db", "internal/meshnet", "internal/participant", "internal/testkit/testnet", "internal/usage", "node/*", "recording", "web"},
	"node/agents":               {"internal/cluster", "internal/meshnet", "internal/meshpb/agentspb", "node/internal/dispatch"},
	"node/api":                  {"ingress", "internal/session/report", "node/internal/broadcast", "node/internal/dispatch", "recording", "recording/compose", "recording/storage", "recording/timeline"},
	"node/backup":               {"calls/call", "internal/cluster", "internal/db", "internal/db/sqldb", "node/internal/dispatch", "recording", "recording/compose", "recording/storage", "node/internal/registry"},
	"node/certificate":          {"internal/cluster", "internal/meshnet", "internal/meshpb/challengepb"},
	"node/directory":            {"internal/cluster", "internal/meshnet", "internal/meshpb/directorypb", "node/directory/*"},
	"node/directory/peerstream": {"internal/meshnet", "node/directory/wire"},
	"node/directory/roster":     {},
	"node/directory/wire":       {"internal/meshnet", "internal/meshpb/directorypb"},
	"node/health":               {},
	"node/internal/broadcast":   {"internal/cluster", "internal/db", "internal/db/sqldb"},
	"node/internal/dispatch":    {},
	"node/internal/gather":      {},
	"node/internal/journal":     {"internal/db/writebehind"},
	"node/internal/meter":       {"internal/cluster", "internal/db/sqldb", "internal/db/writebehind"},
	"node/internal/publicaddr":  {},
	"node/internal/quota":       {"internal/cluster"},
	"node/internal/rawtcp":      {},
	"node/internal/registry":    {"gossip/ownership", "internal/cluster"},
	"node/knock":                {"node/reachability"},
	"node/limits":               {},
	"node/localroom":            {"cascade/upstream", "geo/nearest", "internal/cluster", "internal/participant", "node/directory", "node/room", "node/sfm", "node/sfm/handover", "node/signal"},
	"node/media":                {"node/internal/gather", "node/media/*", "node/sfm/bwe", "node/transport"},
	"node/media/layers":         {"node/sfm/bwe"},
	"node/media/loss":           {},
	"node/reachability":         {"internal/cluster", "internal/meshnet", "internal/meshpb/knockpb"},
	"node/revocation":           {"internal/cluster", "internal/meshnet", "internal/meshpb/revocationpb"},
	"node/room":                 {},
	"node/sfm":                  {"node/media", "node/media/layers", "node/sfm/*", "node/transport"},
	"node/sfm/bwe":              {},
	"node/sfm/description":      {"node/media", "node/media/layers"},
	"node/sfm/handover":         {"internal/meshnet", "internal/meshpb/handoverpb", "node/media"},
	"node/signal":               {"node/internal/dispatch"},
	"node/survey":               {"internal/cluster", "internal/meshnet", "internal/meshpb/surveypb"},
	"node/transport":            {"node/internal/gather"},
	"node/turn":                 {},
	"node/warnings":             {"node/api"},
	"node/webhook":              {"internal/cluster", "internal/meshnet", "internal/meshpb/webhookpb"},
	"node/whip":                 {},

	"recording":                   {"internal/cluster", "recording/compose", "recording/internal/hls", "recording/storage", "recording/timeline", "recording/track"},
	"recording/compose":           {"recording/compose/*", "recording/internal/hls", "recording/storage", "recording/timeline", "recording/track"},
	"recording/compose/broadcast": {},
	"recording/compose/canvas":    {"recording/compose/scene", "recording/timeline"},
	"recording/compose/ffmpeg":    {"recording/track"},
	"recording/compose/framekey":  {"recording/track"},
	"recording/compose/scene":     {"recording/timeline"},
	"recording/internal/hls":      {"recording/storage"},
	"recording/storage":           {},
	"recording/timeline":          {},
	"recording/track":             {},

	"test":          {},
	"test/stored":   {},
	"test/tutorial": {},

	"web": {},
}

// exclusive lists the packages that may import a large dependency outside tests, with the reason for choosing it. Its version is in
// go.mod.
var exclusive = map[string][]string{
	// the only complete WebRTC in Go; test clients need it, too
	"github.com/pion/": {"bench/chaos/internal/sim", "bench/load", "ingress/internal/input", "ingress/internal/pipeline", "internal/media/videoheader", "internal/testkit/testbubble/pionnet", "node/internal/publicaddr", "node/media", "node/sfm", "node/sfm/description", "node/sfm/handover", "node/transport", "node/turn", "recording/compose/broadcast"},
	// negotiates; media does not pass through it
	"github.com/pion/webrtc/": {"bench/chaos/internal/sim", "bench/load", "internal/testkit/testbubble/pionnet", "node/sfm", "recording/compose/broadcast"},
	// the TURN server of the same family, with a replaceable relay
	"github.com/pion/turn/": {"bench/load", "node/turn"},
	// deadlines, cancellation and flow control on any stream; the trace exporter links it already
	"google.golang.org/grpc": {"internal/cluster"},
	// has DATAGRAM frames, and several ALPNs on one socket; x/net/quic has no DATAGRAMs
	"github.com/quic-go/": {"internal/meshnet"},
	// LiveKit's own client messages: copies would become outdated; 18 MB of the program
	"github.com/livekit/": {"bench/chaos/internal/sim", "bench/load", "ingress", "node/agents", "node/api", "node/internal/dispatch", "node/signal"},
	// SWIM with a replaceable transport
	"github.com/hashicorp/memberlist": {"gossip"},
	// Vivaldi coordinates as a small pure package
	"github.com/hashicorp/serf": {"gossip"},
	// has a replaceable transport and a log on disk; with etcd's Raft we would have to write both
	"github.com/hashicorp/raft": {"gossip/ownership"},
	// reads the databases that operators have
	"github.com/oschwald/": {"geo", "geo/mkdb"},
	// the only writer of the format
	"github.com/maxmind/": {"geo/mkdb"},
	// subcommands, help and completion
	"github.com/spf13/": {"cmd/internal/admin", "cmd/internal/bench", "cmd/internal/cli", "cmd/internal/config", "cmd/internal/nodeapi", "cmd/internal/plan", "cmd/internal/serve", "cmd/internal/setup", "cmd/meridian"},
	// parses, packs and serves
	"github.com/miekg/dns": {"geo/nameserver"},
	// ACME with renewal information. autocert has no DNS-01; with certmagic every node would order the same certificate
	"github.com/mholt/acmez": {"node/certificate"},
	// Let's Encrypt's test server as a library
	"github.com/letsencrypt/": {"internal/testkit/testacme"},
	// takes a context; gorilla's needs a lock and deadlines
	"github.com/coder/websocket": {"bench/chaos", "bench/chaos/internal/sim", "bench/load", "bench/rings", "calls/api", "node/agents", "node/signal", "recording/compose/broadcast"},
	// the maintained successor of yaml.v3, strict
	"go.yaml.in/yaml": {"cmd/internal/bench", "cmd/internal/config", "cmd/internal/config/livekitconfig", "cmd/internal/devmesh", "cmd/internal/plan", "internal/userinput"},
	// the Go project's own rate limiter
	"golang.org/x/time": {"internal/ratelimit"},
	// a cache of a fixed size; Raft's libraries use it too
	"github.com/hashicorp/golang-lru": {"calls/auth", "calls/push"},
	// checks algorithms strictly
	"github.com/golang-jwt/": {"internal/token"},
	// SQLite without a C compiler
	"modernc.org/": {"internal/db/sqldb"},
	// the maintained driver of PostgreSQL
	"github.com/jackc/": {"internal/db/sqldb", "internal/testkit/testdb"},
	// migrates both from the same embedded files
	"github.com/pressly/": {"internal/db/sqldb"},
	// discovery, keys and checks of OpenID Connect, as Kubernetes uses them
	"github.com/coreos/go-oidc": {"calls/auth"},
	// keys and signatures of ID tokens; go-oidc uses it too
	"github.com/go-jose/": {"calls/auth"},
	// the usual client of APNs
	"github.com/sideshow/": {"calls/push"},
	// encrypts and signs Web Push
	"github.com/SherClockHolmes/": {"calls/push"},
	// speaks to all services that have the API of S3
	"github.com/minio/": {"recording/storage"},
	// writes the headers of Matroska
	"github.com/at-wat/": {"recording/track"},
	// MPEG-TS, RTMP, RTSP and HLS playlists of MediaMTX; ffmpeg would show stream keys in its arguments
	"github.com/bluenviron/": {"ingress/internal/input", "ingress/internal/pipeline", "recording/compose/broadcast", "recording/compose/ffmpeg", "recording/internal/hls"},
	// the only SRT in Go, which MediaMTX uses too; ffmpeg would show the passphrase in its arguments
	"github.com/datarhei/gosrt": {"ingress/internal/input", "internal/streamurl", "recording/compose/broadcast"},
	// draws names without installed fonts; scales photos, and decodes WebP
	"golang.org/x/image": {"recording/compose/canvas", "calls/internal/photo"},
	// the usual relying party of WebAuthn in Go
	"github.com/go-webauthn/": {"internal/account"},
	// QR codes, without dependencies
	"rsc.io/qr": {"internal/account", "cmd/internal/cli"},
	// the protocol of trace collectors, with retries and batches
	"go.opentelemetry.io/": {"internal/trace"},
	// exponential backoff with jitter; the trace exporter links it already
	"github.com/cenkalti/": {"internal/wait"},
}

// goFile is what the tests of the architecture know of a file, for whichever platform it is built.
type goFile struct {
	path       string
	pkg        string // the file's directory; empty in the module's root
	test       bool
	documented bool // The file has a package comment.
	imports    []string
}

// goFiles reads all Go files of this module.
func goFiles(t *testing.T) (files []goFile) {
	t.Helper()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); name == "node_modules" || name == "testdata" || (strings.HasPrefix(name, ".") && name != ".") {
				return filepath.SkipDir
			}
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil && path != "." {
				return filepath.SkipDir // a separate module
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly|parser.ParseComments)
		if err != nil {
			return err
		}
		f := goFile{path: path, test: strings.HasSuffix(path, "_test.go"), documented: parsed.Doc != nil}
		if dir := filepath.Dir(path); dir != "." {
			f.pkg = filepath.ToSlash(dir)
		}
		for _, spec := range parsed.Imports {
			f.imports = append(f.imports, strings.Trim(spec.Path.Value, `"`))
		}
		files = append(files, f)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestArchitecture(t *testing.T) {
	documented := map[string]bool{}
	seen := map[string]bool{}
	for _, f := range goFiles(t) {
		seen[f.pkg] = true
		if f.documented && !f.test {
			documented[f.pkg] = true
		}
		if _, ok := allowed[f.pkg]; !ok {
			t.Errorf("%s: package %q has no entry in arch_test.go: add what it may import", f.path, f.pkg)
			continue
		}
		if f.test {
			continue // tests may combine packages
		}
		for _, imp := range f.imports {
			checkImport(t, f.path, f.pkg, imp)
		}
	}
	for pkg := range allowed {
		if !seen[pkg] {
			t.Errorf("arch_test.go names package %q, which does not exist", pkg)
		}
		if seen[pkg] && !documented[pkg] && pkg != "" && !strings.HasPrefix(pkg, "internal/meshpb/") {
			t.Errorf("package %q has no package comment", pkg)
		}
	}
}

func checkImport(t *testing.T, path, pkg, imp string) {
	t.Helper()
	if in, ok := strings.CutPrefix(imp, module); ok {
		if in == pkg || slices.Contains(leaves, in) {
			return
		}
		for _, a := range allowed[pkg] {
			if a == in || (strings.HasSuffix(a, "/*") && strings.HasPrefix(in, strings.TrimSuffix(a, "*"))) {
				return
			}
		}
		t.Errorf("%s: package %q may not import %q (ARCHITECTURE.md: imports point downwards only)", path, pkg, in)
		return
	}
	for prefix, homes := range exclusive {
		if strings.HasPrefix(imp, prefix) && !slices.Contains(homes, pkg) {
			t.Errorf("%s: %s may be imported by %s only", path, prefix, strings.Join(homes, ", "))
		}
	}
}

// The benchmarks are built on the packages under internal/, so neither these nor their tests may import a benchmark.
func TestInternalImportsNoBenchmark(t *testing.T) {
	for _, f := range goFiles(t) {
		for _, imp := range f.imports {
			if strings.HasPrefix(f.pkg, "internal/") && strings.HasPrefix(imp+"/", module+"bench/") {
				t.Errorf("%s imports %s: move what both need into a package under internal/", f.path, imp)
			}
		}
	}
}

// foreignTestHelpers lists the dependencies that import package testing in a file that is not a test. Every program that uses them
// gets that import.
var foreignTestHelpers = []string{
	"github.com/hashicorp/raft",        // Its testing.go has no build constraint.
	"github.com/hashicorp/go-sockaddr", // On Windows it has a test in route_info_test_windows.go. Memberlist needs it.
}

// No package of the program imports package testing or a helper for tests, apart from foreignTestHelpers.
func TestProgramImportsNoTesting(t *testing.T) {
	goFiles(t) // Go's test cache sees the files that this process reads, but not those that 'go list' reads.
	if _, err := os.ReadFile("go.mod"); err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, goos := range []string{"linux", "darwin", "windows"} {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./cmd/meridian")
		list.Env = append(os.Environ(), "GOOS="+goos, "GOARCH=amd64")
		list.Stderr = t.Output()
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list for %s: %v", goos, err)
		}
		for line := range strings.Lines(string(out)) {
			pkg, imports, _ := strings.Cut(line, " ")
			for imp := range strings.FieldsSeq(imports) {
				if !strings.HasPrefix(imp+"/", "testing/") && imp != "net/http/httptest" {
					continue
				}
				found[pkg] = true
				if !slices.Contains(foreignTestHelpers, pkg) {
					t.Errorf("on %s the program contains %s, which imports %s: move that code into a test", goos, pkg, imp)
				}
			}
		}
	}
	for _, pkg := range foreignTestHelpers {
		if !found[pkg] {
			t.Errorf("%s no longer imports testing: take it off foreignTestHelpers", pkg)
		}
	}
}

// streamUsers may open and accept streams of the mesh. Every other package reaches a node through package cluster.
var streamUsers = []string{
	"internal/meshnet", "internal/cluster", "internal/testkit/clustertest",
	"cascade", "gossip", "gossip/ownership", // Media, membership and Raft are below the cluster.
	"calls/peers", // No node uses it.
}

// Apart from streamUsers, only deprecated fronts use streams: a package that is deprecated as a whole, or a file whose name begins with "deprecated".
func TestFeaturesReachNodesThroughTheCluster(t *testing.T) {
	uses, deprecated := map[string][]string{}, map[string]bool{}
	for _, f := range goFiles(t) {
		if f.test || slices.Contains(streamUsers, f.pkg) || strings.HasPrefix(filepath.Base(f.path), "deprecated") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), f.path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		deprecated[f.pkg] = deprecated[f.pkg] || strings.Contains(parsed.Doc.Text(), "\nDeprecated: ")
		ast.Inspect(parsed, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{"OpenService", "HandleService", "OpenStream", "AcceptStream"}, s.Sel.Name) {
				uses[f.pkg] = append(uses[f.pkg], f.path+" uses "+s.Sel.Name)
			}
			return true
		})
	}
	for pkg, list := range uses {
		if !deprecated[pkg] {
			t.Errorf("%s: give the feature a cluster.Service instead", strings.Join(list, ", "))
		}
	}
}
