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
var leaves = []string{"internal/mesh", "internal/media/rtpstream", "internal/media/videoheader", "internal/media/srtp", "internal/token", "internal/media/udpbatch", "node/internal/gather", "node/internal/rawtcp", "internal/audit", "internal/trace", "internal/disk", "internal/userinput", "internal/osprocess", "internal/gctuning", "internal/media/congestion", "node/internal/dispatch", "internal/wait", "internal/logonce", "calls/internal/workers", "internal/media/prefetch", "internal/ratelimit", "internal/overload", "internal/metric", "internal/session", "internal/project"}

// allowed lists the packages of this module that each package may import besides the leaves. A new package needs an entry here, and
// a part in ARCHITECTURE.md.
var allowed = map[string][]string{
	"":                            {},
	"cmd/meridian":                {"node", "node/api", "node/certificate", "node/turn", "node/backup", "internal/session/report", "internal/session/verdict", "calls/store", "admission", "internal/meshnet", "cmd/internal/livekitconfig", "bench/trunk", "bench/failover", "bench/fairness", "bench/churn", "bench/rooms", "bench/load", "bench/scenes", "bench/stage", "bench/call", "bench/join", "bench/probe", "bench/soak", "bench/plan", "bench/calibrate", "bench/rehearsal", "bench/rings", "internal/usage", "cmd/meridian/internal/observed", "cmd/meridian/internal/servicecost", "cmd/meridian/internal/audience", "cmd/meridian/internal/surge", "cmd/meridian/internal/replay", "cmd/meridian/internal/siting", "cmd/meridian/internal/tfconfig", "geo", "calls", "calls/auth", "calls/push", "calls/user", "recording", "recording/*", "bench/record", "bench/chaos"},
	"bench/load":                  {},
	"bench/churn":                 {"bench/internal/problems", "bench/internal/ask", "bench/load"},
	"bench/rooms":                 {"bench/internal/problems", "bench/internal/ask"},
	"bench/plan":                  {"bench/internal/problems"},
	"bench/calibrate":             {"bench/internal/ask", "bench/load", "bench/plan"},
	"bench/stage":                 {"bench/internal/child", "bench/internal/machine", "bench/wan"},
	"bench/scenes":                {"bench/internal/problems", "bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/call":                  {"bench/internal/problems", "bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/join":                  {"bench/internal/problems", "bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/probe":                 {"bench/stage", "bench/wan", "internal/testkit/testnet"},
	"bench/rehearsal":             {"bench/internal/ask", "bench/wan", "internal/testkit/testnet", "geo"},
	"bench/trunk":                 {"bench/internal/problems", "bench/internal/child", "bench/internal/machine", "cascade", "internal/meshnet", "internal/testkit/testnet"},
	"node":                        {"node/*", "node/backup", "node/internal/registry", "node/internal/quota", "internal/participant", "node/internal/publicaddr", "recording", "calls", "calls/api", "calls/auth", "calls/call", "calls/push", "cascade", "cascade/route", "cascade/upstream", "gossip", "gossip/ownership", "admission", "geo", "geo/nameserver", "geo/nearest", "internal/usage", "node/internal/meter", "node/internal/journal", "internal/cluster", "internal/meshnet", "internal/testkit/testnet", "web"},
	"node/backup":                 {"calls", "calls/call", "calls/store", "recording", "recording/compose", "recording/storage", "internal/cluster"},
	"node/signal":                 {},
	"node/api":                    {"geo", "internal/session/report", "recording", "recording/compose", "recording/storage", "recording/timeline"},
	"node/certificate":            {"internal/cluster", "internal/meshnet", "internal/meshpb/challengepb"},
	"node/localroom":              {"internal/cluster", "geo/nearest", "internal/participant", "node/signal", "node/room", "node/directory", "node/sfm", "node/sfm/handover", "cascade/upstream"},
	"node/room":                   {},
	"node/reachability":           {"internal/cluster", "internal/meshnet", "internal/meshpb/knockpb"},
	"node/directory":              {"node/directory/*", "internal/cluster", "internal/meshnet", "internal/meshpb/directorypb"},
	"node/knock":                  {"node/reachability"},
	"node/warnings":               {"node/api"},
	"node/revocation":             {"internal/cluster", "internal/meshnet", "internal/meshpb/revocationpb"},
	"node/health":                 {},
	"node/whip":                   {},
	"node/survey":                 {"internal/cluster", "internal/meshnet", "internal/meshpb/surveypb"},
	"node/webhook":                {"internal/cluster", "internal/meshnet", "internal/meshpb/webhookpb"},
	"node/agents":                 {"internal/cluster", "internal/meshnet", "internal/meshpb/agentspb"},
	"node/sfm":                    {"node/media", "node/media/layers", "node/sfm/*", "node/transport"},
	"node/media":                  {"node/media/*", "node/sfm/bwe", "node/transport"},
	"node/media/layers":           {"node/sfm/bwe"},
	"node/media/loss":             {},
	"node/sfm/bwe":                {},
	"node/transport":              {},
	"node/turn":                   {},
	"node/limits":                 {},
	"cascade":                     {"cascade/internal/*", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/route":               {},
	"cascade/upstream":            {"cascade", "cascade/route"},
	"gossip":                      {"internal/meshnet", "internal/meshpb/gossippb"},
	"gossip/ownership":            {"internal/meshnet", "internal/meshpb/ownershippb"},
	"admission":                   {"internal/cluster", "internal/meshnet", "internal/meshpb/admissionpb"},
	"geo":                         {},
	"geo/mkdb":                    {"geo"},
	"geo/nearest":                 {"geo", "internal/cluster"},
	"geo/nameserver":              {"geo"},
	"deploy":                      {},
	"deploy/grafana":              {},
	"deploy/helm":                 {},
	"deploy/sbom":                 {},
	"internal/usage":              {},
	"internal/session":            {},
	"node/internal/quota":         {"internal/cluster"},
	"node/internal/registry":      {"gossip/ownership", "internal/cluster"},
	"node/internal/meter":         {"calls/store", "internal/cluster"},
	"internal/project":            {},
	"internal/audit":              {},
	"internal/trace":              {},
	"internal/mesh":               {},
	"internal/participant":        {},
	"internal/media/rtpstream":    {},
	"internal/media/srtp":         {},
	"node/internal/rawtcp":        {},
	"internal/token":              {},
	"internal/media/udpbatch":     {},
	"node/internal/gather":        {},
	"internal/disk":               {},
	"internal/osprocess":          {},
	"internal/media/congestion":   {},
	"node/internal/dispatch":      {},
	"internal/gctuning":           {},
	"internal/userinput":          {},
	"internal/wait":               {},
	"internal/logonce":            {},
	"calls/internal/workers":      {},
	"internal/media/prefetch":     {},
	"internal/overload":           {},
	"internal/ratelimit":          {},
	"internal/metric":             {},
	"internal/meshnet":            {},
	"internal/testkit/testnet":    {},
	"internal/testkit/netns":      {},
	"internal/testkit/testhosts":  {"internal/testkit/netns", "internal/meshnet", "internal/testkit/testneed"},
	"internal/testkit/testacme":   {},
	"internal/testkit/testscript": {},
	"test/tutorial":               {},
	"internal/testkit/reference":  {},
	"internal/testkit/goapi":      {},
	"internal/testkit/testneed":   {"internal/testkit/netns"},
	"bench/wan":                   {"bench/internal/machine", "internal/testkit/testnet", "internal/testkit/netns"},
	"bench/soak":                  {"bench/internal/problems", "cascade", "internal/meshnet", "internal/testkit/testnet"},
	"bench/failover":              {"bench/internal/problems", "cascade", "cascade/route", "cascade/upstream", "internal/meshnet", "internal/testkit/testnet"},
	"bench/fairness":              {"bench/internal/problems", "bench/internal/child", "bench/trunk", "bench/wan", "internal/testkit/testnet"},
	"web":                         {},
	"test":                        {},
	"test/stored":                 {},

	"node/internal/journal":    {},
	"internal/session/verdict": {},
	"internal/session/report":  {"internal/session/verdict"},

	"cmd/meridian/internal/surge":    {"bench/load", "bench/rings"},
	"cmd/meridian/internal/audience": {"bench/load"},
	"cmd/meridian/internal/replay":   {"geo", "geo/nearest", "cmd/meridian/internal/world"},
	"cmd/meridian/internal/siting":   {"geo", "bench/plan", "cmd/meridian/internal/world"},
	"cmd/meridian/internal/tfconfig": {"bench/plan"},
	"cmd/meridian/internal/world":    {"geo"},

	"cmd/meridian/internal/observed":    {"bench/plan", "cmd/meridian/internal/world", "geo", "internal/usage"},
	"cmd/meridian/internal/servicecost": {"bench/calibrate", "bench/load", "bench/plan", "bench/record", "bench/rings", "cmd/meridian/internal/audience"},

	"cascade/internal/fec":      {"cascade/internal/loss", "cascade/internal/stats", "cascade/internal/wire", "cascade/internal/work"},
	"cascade/internal/layers":   {},
	"cascade/internal/linktest": {"cascade/internal/carrier", "cascade/internal/wire", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/internal/loss":     {},
	"cascade/internal/rate":     {"cascade/internal/wire"},
	"cascade/internal/carrier":  {"internal/meshnet"},
	"cascade/internal/receiver": {"cascade/internal/*", "internal/meshpb/cascadepb"},
	"cascade/internal/sender":   {"cascade/internal/*", "internal/meshnet", "internal/meshpb/cascadepb"},
	"cascade/internal/flowid":   {"cascade/internal/wire"},
	"cascade/internal/liveness": {},
	"cascade/test":              {},
	"cascade/internal/stats":    {},
	"cascade/internal/watch":    {},
	"cascade/internal/work":     {},
	"cascade/internal/wire":     {"cascade/internal/stats", "internal/meshpb/cascadepb"},

	"bench/internal/testnode":             {"node", "internal/meshnet", "internal/testkit/testneed"},
	"internal/testkit/testbubble":         {"internal/testkit/testnet"},
	"internal/testkit/testbubble/pionnet": {"internal/testkit/testnet"},

	"calls":       {"calls/call", "calls/internal/denylist", "calls/internal/wal", "calls/peers", "calls/push", "calls/store", "calls/user", "internal/cluster"},
	"calls/api":   {"calls", "calls/auth", "calls/call", "calls/store", "calls/user"},
	"calls/auth":  {"calls/call", "calls/user"},
	"calls/call":  {},
	"calls/peers": {"internal/cluster"},
	"calls/push":  {"calls/call", "calls/user"},
	"calls/store": {"calls/call", "calls/user"},
	"calls/test":  {},
	"calls/user":  {},

	"calls/internal/denylist": {"calls/user"},
	"calls/internal/wal":      {},

	"bench/rings":               {"bench/load", "internal/testkit/testpush"},
	"internal/testkit/testdb":   {"internal/testkit/testneed"},
	"internal/testkit/testlog":  {},
	"internal/testkit/testpush": {},

	"recording":                   {"internal/cluster", "recording/compose", "recording/storage", "recording/timeline", "recording/track"},
	"bench/record":                {"bench/internal/ask", "bench/load", "recording/storage", "recording/timeline", "recording/track"},
	"recording/compose":           {"recording/compose/*", "recording/storage", "recording/timeline", "recording/track"},
	"recording/compose/broadcast": {},
	"recording/compose/canvas":    {"recording/compose/scene", "recording/timeline"},
	"recording/compose/ffmpeg":    {"recording/track"},
	"recording/compose/framekey":  {"recording/track"},
	"recording/compose/scene":     {"recording/timeline"},
	"bench/internal/child":        {},
	"bench/internal/ask":          {},
	"bench/internal/problems":     {},
	"bench/internal/machine":      {},
	"bench/chaos":                 {"bench/chaos/internal/sim", "bench/internal/machine", "bench/stage", "bench/wan", "internal/session/verdict", "internal/testkit/testnet", "internal/testkit/tests3", "node/api"},
	"bench/chaos/internal/sim":    {"internal/testkit/testnet", "node/api"},
	"recording/timeline":          {},
	"recording/storage":           {},
	"recording/track":             {},
	"internal/media/videoheader":  {},
	"internal/testkit/tests3":     {},

	"internal/cluster":             {"internal/meshnet", "internal/meshpb/clusterpb"},
	"internal/testkit/clustertest": {"internal/cluster", "internal/meshnet", "internal/testkit/testnet", "internal/testkit/testbubble", "internal/testkit/testlog"},
	"internal/meshpb/clusterpb":    {},

	"cmd/internal/livekitconfig": {},
	"node/internal/publicaddr":   {},

	"node/directory/wire":       {"internal/meshnet", "internal/meshpb/directorypb"},
	"node/directory/roster":     {},
	"node/directory/peerstream": {"node/directory/wire", "internal/cluster", "internal/meshnet"},

	"node/sfm/handover":            {"node/media", "internal/meshnet", "internal/meshpb/handoverpb"},
	"node/sfm/description":         {"node/media", "node/media/layers"},
	"internal/meshpb/admissionpb":  {},
	"internal/meshpb/cascadepb":    {},
	"internal/meshpb/challengepb":  {},
	"internal/meshpb/directorypb":  {},
	"internal/meshpb/gossippb":     {},
	"internal/meshpb/handoverpb":   {},
	"internal/meshpb/knockpb":      {},
	"internal/meshpb/ownershippb":  {},
	"internal/meshpb/revocationpb": {},
	"internal/meshpb/surveypb":     {},
	"internal/meshpb/webhookpb":    {},
	"internal/meshpb/agentspb":     {},
}

// exclusive lists the packages that may import a large dependency outside tests, with the reason for choosing it. Its version is in
// go.mod.
var exclusive = map[string][]string{
	"github.com/pion/":                {"node/sfm", "node/sfm/description", "node/sfm/handover", "node/media", "node/transport", "node/turn", "node/internal/publicaddr", "bench/load", "internal/media/videoheader", "recording/compose/broadcast", "internal/testkit/testbubble/pionnet", "bench/chaos/internal/sim"}, // the only complete WebRTC in Go; test clients need it, too
	"github.com/pion/webrtc/":         {"node/sfm", "bench/load", "recording/compose/broadcast", "internal/testkit/testbubble/pionnet", "bench/chaos/internal/sim"},                                                                                                                                                     // negotiates; media does not pass through it
	"github.com/pion/turn/":           {"node/turn", "bench/load"},                                                                                                                                                                                                                                                      // the TURN server of the same family, with a replaceable relay
	"google.golang.org/grpc":          {"internal/cluster"},                                                                                                                                                                                                                                                             // deadlines, cancellation and flow control on any stream; the trace exporter links it already
	"github.com/quic-go/":             {"internal/meshnet"},                                                                                                                                                                                                                                                             // has DATAGRAM frames, and several ALPNs on one socket; x/net/quic has no DATAGRAMs
	"github.com/livekit/":             {"node/signal", "node/api", "node/agents", "node/internal/dispatch", "bench/load", "bench/chaos/internal/sim"},                                                                                                                                                                   // LiveKit's own client messages: copies would become outdated; 18 MB of the program
	"github.com/hashicorp/memberlist": {"gossip"},                                                                                                                                                                                                                                                                       // SWIM with a replaceable transport
	"github.com/hashicorp/serf":       {"gossip"},                                                                                                                                                                                                                                                                       // Vivaldi coordinates as a small pure package
	"github.com/hashicorp/raft":       {"gossip/ownership"},                                                                                                                                                                                                                                                             // has a replaceable transport and a log on disk; with etcd's Raft we would have to write both
	"github.com/oschwald/":            {"geo", "geo/mkdb"},                                                                                                                                                                                                                                                              // reads the databases that operators have
	"github.com/maxmind/":             {"geo", "geo/mkdb"},                                                                                                                                                                                                                                                              // the only writer of the format
	"github.com/spf13/":               {"cmd/meridian"},                                                                                                                                                                                                                                                                 // subcommands, help and completion
	"github.com/miekg/dns":            {"geo/nameserver"},                                                                                                                                                                                                                                                               // parses, packs and serves
	"github.com/mholt/acmez":          {"node/certificate"},                                                                                                                                                                                                                                                             // ACME with renewal information. autocert has no DNS-01; with certmagic every node would order the same certificate
	"github.com/letsencrypt/":         {"internal/testkit/testacme"},                                                                                                                                                                                                                                                    // Let's Encrypt's test server as a library
	"github.com/coder/websocket":      {"node/signal", "node/agents", "calls/api", "bench/load", "bench/rings", "bench/chaos", "recording/compose/broadcast", "bench/chaos/internal/sim"},                                                                                                                               // takes a context; gorilla's needs a lock and deadlines
	"go.yaml.in/yaml":                 {"cmd/meridian", "internal/userinput", "cmd/internal/livekitconfig"},                                                                                                                                                                                                             // the maintained successor of yaml.v3, strict
	"golang.org/x/time":               {"internal/ratelimit"},                                                                                                                                                                                                                                                           // the Go project's own rate limiter
	"github.com/go-json-experiment/":  {"internal/cluster", "calls", "calls/call", "calls/internal/wal", "bench/rings"},                                                                                                                                                                                                 // Go's encoding/json/v2 as a module: decodes a call in 5 µs instead of 12
	"github.com/hashicorp/golang-lru": {"calls/auth", "calls/push"},                                                                                                                                                                                                                                                     // a cache of a fixed size; Raft's libraries use it too
	"github.com/golang-jwt/":          {"internal/token"},                                                                                                                                                                                                                                                               // checks algorithms strictly
	"modernc.org/":                    {"calls/store"},                                                                                                                                                                                                                                                                  // SQLite without a C compiler
	"github.com/jackc/":               {"calls/store", "internal/testkit/testdb"},                                                                                                                                                                                                                                       // the maintained driver of PostgreSQL
	"github.com/pressly/":             {"calls/store"},                                                                                                                                                                                                                                                                  // migrates both from the same embedded files
	"github.com/coreos/go-oidc":       {"calls/auth"},                                                                                                                                                                                                                                                                   // discovery, keys and checks of OpenID Connect, as Kubernetes uses them
	"github.com/go-jose/":             {"calls/auth"},                                                                                                                                                                                                                                                                   // keys and signatures of ID tokens; go-oidc uses it too
	"github.com/sideshow/":            {"calls/push"},                                                                                                                                                                                                                                                                   // the usual client of APNs
	"github.com/SherClockHolmes/":     {"calls/push"},                                                                                                                                                                                                                                                                   // encrypts and signs Web Push
	"github.com/minio/":               {"recording/storage"},                                                                                                                                                                                                                                                            // speaks to all services that have the API of S3
	"github.com/at-wat/":              {"recording/track"},                                                                                                                                                                                                                                                              // writes the headers of Matroska
	"github.com/bluenviron/":          {"recording/compose", "recording/compose/ffmpeg", "recording/compose/broadcast"},                                                                                                                                                                                                 // MPEG-TS and RTMP of MediaMTX; ffmpeg would show stream keys in its arguments
	"github.com/datarhei/gosrt":       {"recording/compose/broadcast"},                                                                                                                                                                                                                                                  // the only SRT in Go, which MediaMTX uses too; ffmpeg would show the passphrase in its arguments
	"golang.org/x/image":              {"recording/compose/canvas"},                                                                                                                                                                                                                                                     // draws names without installed fonts
	"go.opentelemetry.io/":            {"internal/trace"},                                                                                                                                                                                                                                                               // the protocol of trace collectors, with retries and batches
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
