package repo

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/internal/meshpb/challengepb"
	"github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
	"github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/meshpb/gossippb"
	"github.com/meridian-sfu/meridian/internal/meshpb/handoverpb"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
	"github.com/meridian-sfu/meridian/internal/meshpb/surveypb"
	"github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/test/support/reference"
)

const wireDoc = "proto/README.md"

// wireFiles are the schemas of all messages that nodes exchange on streams.
var wireFiles = []protoreflect.FileDescriptor{
	admissionpb.File_meridian_admission_v1_admission_proto,
	agentspb.File_meridian_agents_v1_agents_proto,
	cascadepb.File_meridian_cascade_v1_cascade_proto,
	challengepb.File_meridian_challenge_v1_challenge_proto,
	clusterpb.File_meridian_cluster_v1_cluster_proto,
	directorypb.File_meridian_directory_v1_directory_proto,
	gossippb.File_meridian_gossip_v1_gossip_proto,
	handoverpb.File_meridian_handover_v1_handover_proto,
	ownershippb.File_meridian_ownership_v1_ownership_proto,
	revocationpb.File_meridian_revocation_v1_revocation_proto,
	surveypb.File_meridian_survey_v1_survey_proto,
	webhookpb.File_meridian_webhook_v1_webhook_proto,
}

func readWireDoc(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(wireDoc)
	require.NoError(t, err)
	return string(b)
}

// constants returns the integer and string constants that a package declares.
func constants(t *testing.T, dir string) map[string]constant.Value {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	var files []*ast.File
	fset := token.NewFileSet()
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_other.go") {
			continue
		}
		f, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, f)
	}
	// Imports are not resolved, since the constants need none of them.
	cfg := types.Config{Error: func(error) {}, FakeImportC: true}
	pkg, _ := cfg.Check(dir, fset, files, nil) // the error is about the missing imports
	out := make(map[string]constant.Value)
	for _, name := range pkg.Scope().Names() {
		if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok {
			out[name] = c.Val()
		}
	}
	return out
}

func TestWireDocumentNamesEveryMessage(t *testing.T) {
	doc := readWireDoc(t)
	wants := func(name protoreflect.Name, what protoreflect.FullName) {
		if !strings.Contains(doc, "`"+string(name)+"`") {
			t.Errorf("%s does not mention `%s` (%s)", wireDoc, name, what)
		}
	}
	for _, f := range wireFiles {
		for i := range f.Messages().Len() {
			wants(f.Messages().Get(i).Name(), f.Messages().Get(i).FullName())
		}
		for i := range f.Enums().Len() {
			values := f.Enums().Get(i).Values()
			for j := range values.Len() {
				wants(values.Get(j).Name(), values.Get(j).FullName())
			}
		}
	}
	features := cascadepb.Feature(0).Descriptor().Values()
	for i := range features.Len() {
		row := fmt.Sprintf("| `%s` | %d |", features.Get(i).Name(), features.Get(i).Number())
		require.Contains(t, doc, row, "every feature has a row with its value")
	}
}

func TestWireDocumentNamesEveryFrame(t *testing.T) {
	doc := readWireDoc(t)
	for dir, prefix := range map[string]string{"cascade/internal/wire": "Type", "internal/meshnet": "kind"} {
		kinds := regexp.MustCompile(`^` + prefix + `[A-Z][a-zA-Z]*$`)
		for name, value := range constants(t, dir) {
			if !kinds.MatchString(name) {
				continue
			}
			if row := fmt.Sprintf("| %s | `%s` |", value, name); !strings.Contains(doc, row) {
				t.Errorf("%s has no row %s", wireDoc, row)
			}
		}
	}
	for name, value := range constants(t, "internal/meshnet") {
		if alpn := strings.Trim(value.ExactString(), `"`); strings.HasPrefix(strings.ToLower(name), "alpn") && !strings.Contains(doc, "| `"+alpn+"` |") {
			t.Errorf("%s has no row for %s", wireDoc, alpn)
		}
	}
}

func TestWireDocumentHasCurrentLimits(t *testing.T) {
	dirs := map[string]string{
		"cascade": "cascade", "wire": "cascade/internal/wire", "layers": "cascade/internal/layers", "meshnet": "internal/meshnet", "directory": "sfu/directory/wire", "ownership": "cluster/raft", "gossip": "gossip",
		"admission": "admission", "certificate": "node/certificate",
		"survey": "node/survey",
	}
	rows := regexp.MustCompile("(?m)^\\| `([a-z]+)\\.([A-Za-z]+)` \\| (\\d+) \\|").FindAllStringSubmatch(readWireDoc(t), -1)
	require.Greater(t, len(rows), 20)
	for pkg, dir := range dirs {
		known := constants(t, dir)
		for _, row := range rows {
			if row[1] != pkg {
				continue
			}
			v, ok := known[row[2]]
			require.True(t, ok, "%s is no constant of %s", row[2], dir)
			require.Equal(t, row[3], v.ExactString(), "%s.%s", pkg, row[2])
		}
	}
}

func TestWireDocumentPointsToParsers(t *testing.T) {
	links := regexp.MustCompile(`\]\(\.\./([^)]+)\)`).FindAllStringSubmatch(readWireDoc(t), -1)
	require.NotEmpty(t, links)
	for _, l := range links {
		_, err := os.Stat(l[1])
		require.NoError(t, err)
	}
	for _, drawn := range []string{
		"cascade/internal/wire/frame.go", "cascade/internal/wire/control.go", "cascade/internal/wire/parity.go", "internal/meshnet/direct_packet.go",
		"internal/meshnet/message.go", "internal/meshnet/service.go",
	} {
		b, err := os.ReadFile(drawn)
		require.NoError(t, err)
		require.Regexp(t, `//\s+\+-[-+]+\+`, string(b), "%s has a diagram of the format it parses", drawn)
	}
}

// wireFields returns a line for every field and enum value.
func wireFields() (lines []string) {
	var messages func(protoreflect.MessageDescriptors)
	enums := func(all protoreflect.EnumDescriptors) {
		for i := range all.Len() {
			for j := range all.Get(i).Values().Len() {
				v := all.Get(i).Values().Get(j)
				lines = append(lines, fmt.Sprintf("%s = %d", v.FullName(), v.Number()))
			}
		}
	}
	messages = func(all protoreflect.MessageDescriptors) {
		for i := range all.Len() {
			m := all.Get(i)
			for j := range m.Fields().Len() {
				f := m.Fields().Get(j)
				kind := f.Kind().String()
				if f.Message() != nil {
					kind = string(f.Message().FullName())
				}
				lines = append(lines, fmt.Sprintf("%s = %d %s %s", f.FullName(), f.Number(), f.Cardinality(), kind))
			}
			enums(m.Enums())
			messages(m.Messages())
		}
	}
	for _, f := range wireFiles {
		messages(f.Messages())
		enums(f.Enums())
	}
	slices.Sort(lines)
	return lines
}

// TestWireKeepsTheReleases checks that fields and values are added only, never changed or removed: nodes of two successive releases must
// work in one mesh, and the messages that earlier ones have stored must open. scripts/promise writes the listing of a release.
func TestWireKeepsTheReleases(t *testing.T) {
	require.NoError(t, reference.CheckListing("testdata/release/wire.txt", wireFields()))
}
