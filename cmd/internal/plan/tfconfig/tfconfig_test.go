package tfconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// planned is a region of a plan.
type planned struct {
	name, cloud, place, machine string
	peak, fixed                 int
}

func aws(name string, peak, fixed int) planned {
	return planned{name, "aws", map[string]string{"a": "eu-west-1", "b": "us-east-1"}[name], "c5.xlarge", peak, fixed}
}

func meshOf(t *testing.T, voters int, regions ...planned) (Mesh, error) {
	t.Helper()
	in, p := plan.DefaultInput(), plan.Plan{}
	in.Regions = map[string]plan.Region{}
	for _, r := range regions {
		in.Regions[r.name] = plan.Region{Cloud: r.cloud, Place: r.place, Machine: r.machine}
		p.Regions = append(p.Regions, plan.RegionPlan{
			Name: r.name, Machine: r.machine, Peak: r.peak, Calm: r.peak, Load: plan.Load{Clients: float64(r.peak)},
			Fleet: plan.Fleet{Fixed: r.fixed, Edges: max(0, r.peak-r.fixed), Capacity: 600},
		})
	}
	return New(in, p, plan.DefaultPrices(), voters)
}

func TestAudiencesNeedTheirEdgesEarly(t *testing.T) {
	m, err := meshOf(t, 0, aws("a", 9, 3))
	require.NoError(t, err)
	require.NotContains(t, (&Config{Mesh: m}).NextSteps(), "Before an event")
	m.Regions[0].events = true
	require.Contains(t, (&Config{Mesh: m}).NextSteps(), "Before an event")
}

func TestVoters(t *testing.T) {
	_, err := meshOf(t, 0, aws("a", 1, 1), aws("b", 1, 1))
	require.ErrorContains(t, err, "too few voters: the plan has 2 nodes")
	m, err := meshOf(t, 1, aws("a", 2, 2))
	require.NoError(t, err)
	require.Equal(t, [3]int{2, 1, 0}, [3]int{m.nodes(), m.Voters, m.Added})
	m, err = meshOf(t, 3, aws("a", 1, 3))
	require.NoError(t, err)
	require.Equal(t, [3]int{3, 3, 2}, [3]int{m.nodes(), m.Voters, m.Added})
	_, err = meshOf(t, 5, aws("a", 9, 9))
	require.ErrorContains(t, err, "needs 5 regions")
	_, err = meshOf(t, 2, aws("a", 9, 9))
	require.ErrorContains(t, err, "must be 1, 3 or 5")
}

func TestRegionsThatTheModulesCannotCreate(t *testing.T) {
	for want, r := range map[string]planned{
		"host names":     {"EU West", "aws", "eu-west-1", "c5.xlarge", 3, 3},
		"modules for":    {"a", "ours", "cellar", "box", 3, 3},
		"does not say":   {"a", "aws", "eu-west-9", "c5.xlarge", 3, 3},
		"n4-standard-4":  {"a", "gcp", "us-east4", "n2-standard-4", 3, 3},
		"and may have 9": aws("a", 100, 100),
	} {
		_, err := meshOf(t, 0, r)
		require.ErrorContains(t, err, want)
	}
	for size, want := range map[string]string{"c7g.large": "arm64", "c6gn.xlarge": "arm64", "c4a-standard-2": "arm64", "cax21": "arm64", "g5.xlarge": "amd64", "c7a.large": "amd64"} {
		require.Equal(t, want, Region{Size: size}.arch(), size)
	}
}

func TestQuotas(t *testing.T) {
	m, err := meshOf(t, 0, aws("a", 20, 6), aws("b", 5, 5))
	require.NoError(t, err)
	_, err = m.Needs(nil)
	require.EqualError(t, err, "quota aws.eu-west-1.addresses (elastic IP addresses): the plan needs 6, and that of a new account is 5: "+
		"ask the cloud for more and state it with --quota aws.eu-west-1.addresses=6, or plan with larger machines")
	needs, err := m.Needs([]string{"aws.eu-west-1.addresses=6"})
	require.NoError(t, err)
	require.Contains(t, needs, Need{Key: "aws.eu-west-1.vcpus", Title: "vCPUs of on-demand instances", Amount: 80})
	for want, stated := range map[string][]string{
		"us-east-1.addresses (elastic IP addresses): the plan needs 5, and yours is 4": {"aws.us-east-1.addresses=4", "aws.addresses=9"},
		"needs 80, and yours is 79":     {"aws.addresses=9", "aws.vcpus=79"},
		`did you mean "aws.addresses"?`: {"aws.adresses=9"},
		"needs a whole number":          {"aws.addresses"},
	} {
		_, err = m.Needs(stated)
		require.ErrorContains(t, err, want)
	}
	var five []planned
	for _, place := range []string{"us-east4", "us-west1", "europe-west1", "asia-south1", "asia-east1"} {
		five = append(five, planned{place, "gcp", place, "n4-standard-4", 1, 1})
	}
	m, err = meshOf(t, 0, five...)
	require.NoError(t, err)
	require.Equal(t, 5, m.Voters)
	_, err = m.Needs(nil)
	require.ErrorContains(t, err, "--quota gcp.networks=6")
}

func TestSources(t *testing.T) {
	for version, ref := range map[string]string{
		"v1.2.3": "?ref=v1.2.3", "v1.2.3-rc.1": "?ref=v1.2.3-rc.1", "v1.2.3-4-gdbb99133-dirty": "?ref=dbb99133", "dbb99133": "?ref=dbb99133",
		"v0.0.0-20261229103859-dbb99133aaaa+dirty": "?ref=dbb99133aaaa", "dev": "",
	} {
		require.Equal(t, "github.com/meridian-sfu/meridian//terraform/modules/aws/global"+ref, released(version).of("aws/global"))
	}
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "terraform", "modules", "mesh"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "terraform", "modules", "mesh", "main.tf"), nil, 0o600))
	for _, c := range [][3]string{
		{dir, filepath.Join(dir, "new", "mesh"), "../../terraform/modules/mesh"},
		{filepath.Join(dir, "terraform", "modules"), dir, "./terraform/modules/mesh"},
		{"git::https://example.org/m.git//modules/?ref=x", dir, "git::https://example.org/m.git//modules/mesh?ref=x"},
	} {
		s, err := sourceOf(c[0], "dev", c[1])
		require.NoError(t, err)
		require.Equal(t, c[2], s.of("mesh"))
	}
	for flag, want := range map[string]string{t.TempDir(): "has no module mesh", "https://example.org/m.zip": "names no directory"} {
		_, err := sourceOf(flag, "dev", dir)
		require.ErrorContains(t, err, want)
	}
}

func TestTextStaysText(t *testing.T) {
	require.Equal(t, `"a\"\\\U0000000a$${file(x)}%%{if}é"`, quote("a\"\\\n${file(x)}%{if}é"))
}

func TestFilesAreReplacedOnlyByForce(t *testing.T) {
	o := Options{Dir: filepath.Join(t.TempDir(), "new", "mesh")}
	write := func(regions ...planned) error {
		m, err := meshOf(t, 0, regions...)
		require.NoError(t, err)
		c, err := Prepare(m, o)
		if err != nil {
			return err
		}
		return c.Write()
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(o.Dir, name))
		require.NoError(t, err)
		return string(text)
	}
	require.ErrorContains(t, write(aws("a", 6, 6)), "quota")
	require.NoDirExists(t, filepath.Dir(o.Dir))
	require.NoError(t, write(aws("a", 3, 3)))
	require.NoError(t, write(aws("a", 3, 3)), "the same file loses nothing")
	first := read("main.tf")
	require.Contains(t, first, `{ name = "a", location = "eu-west-1", nodes = 3, size = "c5.xlarge", capacity = 600, latitude = 53.35, longitude = -6.26 },`)
	require.ErrorContains(t, write(aws("a", 4, 4)), "--force")
	require.Equal(t, first, read("main.tf"))

	require.NoError(t, os.WriteFile(filepath.Join(o.Dir, "backend.tf"), []byte("# mine"), 0o600))
	o.Force = true
	require.NoError(t, write(aws("a", 3, 3), aws("b", 5, 5)))
	require.Regexp(t, `(?s)name = "a".*name = "b"`, read("main.tf"), "the region that has started the mesh stays the first")
	require.Equal(t, "# mine", read("backend.tf"))
	require.ErrorContains(t, write(aws("a", 3, 3), planned{"c", "gcp", "us-east4", "n4-standard-4", 1, 1}), "replace the whole mesh")

	require.NoError(t, os.Remove(filepath.Join(o.Dir, "main.tf")))
	o.Force = false
	require.ErrorContains(t, write(aws("a", 3, 3)), "backend.tf")
	o.Dir = filepath.Join(o.Dir, "backend.tf")
	require.ErrorContains(t, write(aws("a", 3, 3)), "needs a directory")
}

func TestPlanningAgainNamesWhatIsLost(t *testing.T) {
	o := Options{Dir: t.TempDir(), Force: true}
	write := func(regions ...planned) *Config {
		m, err := meshOf(t, 0, regions...)
		require.NoError(t, err)
		c, err := Prepare(m, o)
		require.NoError(t, err)
		require.NoError(t, c.Write())
		return c
	}
	write(aws("a", 2, 2), aws("b", 1, 1))
	c := write(aws("a", 3, 3), aws("b", 1, 1), planned{"c", "aws", "ap-south-1", "c5.xlarge", 1, 1})
	require.Empty(t, c.Warnings, "growth loses nothing")
	edited := strings.NewReplacer("var.api_keys", `{ new = "SECRET" }`, "c5.xlarge", "c5.large").Replace(c.text)
	require.NoError(t, os.WriteFile(c.File, []byte(edited), 0o600))

	steps := write(aws("a", 3, 3)).NextSteps()
	for _, want := range []string{"destroys b, c", "quorum", "nodes in a keep their machine type", "`api_keys` (line"} {
		require.Contains(t, steps, want)
	}
	require.NotContains(t, steps, "SECRET")
	former, err := os.ReadFile(c.File + formerSuffix)
	require.NoError(t, err)
	require.Equal(t, edited, string(former))

	require.NoError(t, os.WriteFile(filepath.Join(o.Dir, "mine.tf"), []byte(`variable "operators" {}`), 0o600))
	text := write(aws("a", 3, 3)).text
	require.NotContains(t, text, `variable "operators"`)
	require.Contains(t, text, `variable "ssh_authorized_keys"`)

	c.keepDisk("disk_gb = 99")
	require.Equal(t, 99, c.stores.DiskGB)
	require.ErrorContains(t, c.checkStoresStay("database = { url = var.database_url }"), "keep 'rings'")
}
