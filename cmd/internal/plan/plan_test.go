package plan

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
)

func fileWith(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "input")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// run returns what the command prints for a scenario.
func run(t *testing.T, scenario string, args ...string) (string, error) {
	t.Helper()
	var out strings.Builder
	cmd := Command()
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append([]string{"--scenario", fileWith(t, scenario)}, args...))
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

// written returns the output and main.tf, for an account with high quotas.
func written(t *testing.T, scenario string, args ...string) (out, file string) {
	t.Helper()
	dir := t.TempDir()
	out, err := run(t, scenario, append(args, "--terraform", dir, "--voters", "3",
		"--quota", "aws.addresses=99,gcp.addresses=99,gcp.networks=99,letsencrypt.certificates=999")...)
	require.NoError(t, err)
	return out, read(t, dir, "main.tf")
}

const platform = `
calls_per_hour: {India: 900, Brazil: 500, Germany: 400}
sizes: {2: 0.9, 3: 0.1}
minutes: 12
relayed_share: 10%
rings: {devices: 50000, per_hour: 2500}
recording: {share: 0.2}
`

func TestWhatWasPlannedIsWritten(t *testing.T) {
	own := []string{`variable "database_url"`, `variable "recordings_bucket"`, "{ url = var.database_url }", "s3 = var.recordings_bucket", "var.recordings_key.secret", "var.backups.s3"}
	for places, wanted := range map[string][]string{
		"ap-south-1,sa-east-1":    {`{ location = "ap-south-1", recordings = true }`, `{ location = "ap-south-1", size = "db.t4g.`},
		"asia-south1,us-central1": {`{ location = "asia-south1", recordings = true }`, `{ location = "asia-south1", size = "db-custom-`},
		"fsn1,ash":                own,
		"ap-south-1,europe-west1": own,
	} {
		out, file := written(t, platform, "--choose-regions", "2", "--keep", places)
		for _, want := range append(wanted, `keep = "30d"`, `keep_history = "90d"`, "{ enabled = true }") {
			require.Contains(t, file, want, places)
		}
		require.Equal(t, wanted[0] == own[0], strings.Contains(out, "PostgreSQL is neither in the price"), places)
		require.Equal(t, wanted[0] == own[0], strings.Contains(out, "but not in the Terraform"), places)
		require.Equal(t, wanted[0] != own[0], strings.Count(file, "\nvariable ")-strings.Count(file, "\n  default ") == 2, places)
	}
}

func TestLimitsRefuseAFile(t *testing.T) {
	for want, scenario := range map[string]string{
		"--quota letsencrypt.certificates=": "regions: {a: {cloud: hetzner, place: fsn1, machine: ccx23}}\ncalls_per_hour: {a: 5000}",
		"db-custom-32-122880, allows 1000":  "regions: {a: {cloud: gcp, place: us-east4, machine: n4-standard-4}}\ncalls_per_hour: {a: 60000}\nrings: {per_hour: 9}",
		"not among those of europe-west6":   "regions: {a: {cloud: gcp, place: europe-west6, machine: c3-standard-4}}\ncalls_per_hour: {a: 5}",
	} {
		dir := filepath.Join(t.TempDir(), "mesh")
		_, err := run(t, scenario+"\nredundancy: none", "--terraform", dir)
		require.ErrorContains(t, err, want)
		require.NoDirExists(t, dir)
	}
	_, err := run(t, string(plan.ExampleFile), "--terraform", t.TempDir(), "--quota", "letsencrypt.certificates=10")
	require.NoError(t, err, "edges share one certificate")
}

func TestStoresStayWhereTheyAre(t *testing.T) {
	dir := t.TempDir()
	write := func(more string) error {
		_, err := run(t, "regions: {a: {cloud: aws, place: eu-west-1, machine: c5.xlarge}, b: {cloud: aws, place: us-east-1, machine: c5.xlarge}}\n"+more,
			"--terraform", dir, "--force", "--voters", "3")
		return err
	}
	const rings = "rings: {per_hour: 9}\n"
	require.NoError(t, write(rings+"calls_per_hour: {a: 9}"))
	require.ErrorContains(t, write("calls_per_hour: {a: 9}"), "would be deleted")
	require.ErrorContains(t, write(rings+"calls_per_hour: {b: 9}"), "add 'storage_region: a'")
	require.ErrorContains(t, write(rings+"calls_per_hour: {b: 9}\nstorage_region: c"), `"c" is not among the regions`)
	require.NoError(t, write(rings+"calls_per_hour: {b: 9}\nstorage_region: a"))
}

func TestMeasuredRTTsDecide(t *testing.T) {
	const lahore = "calls_per_hour: {Lahore: 100}\n"
	out, err := run(t, lahore, "--choose-regions", "1")
	require.NoError(t, err)
	require.Contains(t, out, "| 0 % | 0 to 100 % |")
	require.Contains(t, out, "Measure Pakistan to ")
	require.NotContains(t, out, "delhi")

	out, err = run(t, lahore, "--choose-regions", "1", "--rtt", fileWith(t, ";Delhi;me-central-1;Frankfurt\r\nLahore;178;41,2;130\r\n"))
	require.NoError(t, err)
	require.Regexp(t, `\| 1 \| 41 ms \| 100 % \| 100 % \| \d+ \| dubai \|`, out)

	const regions = "regions: {in: {cloud: aws, place: ap-south-1, machine: c5.xlarge}, eu: {cloud: aws, place: eu-central-1, machine: c5.xlarge}}\n"
	pings := fileWith(t, "Lahore,in,40\nLahore,eu,130")
	out, err = run(t, regions+lahore, "--rtt", pings)
	require.NoError(t, err)
	require.Contains(t, out, "| eu | c5.xlarge | 1 / 1 | 0 |")
	_, err = run(t, regions+"calls_per_hour: {eu: 1}", "--rtt", pings)
	require.ErrorContains(t, err, "--rtt has no effect")
}

func TestTheCheapAlternativeIsWhatItsFlagGives(t *testing.T) {
	choose := func(args ...string) (r Result) {
		out, err := run(t, "calls_per_hour: {London: 1200, Chicago: 800}", append(args, "--choose-regions", "2", "--json")...)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal([]byte(out), &r))
		return r
	}
	all, hetzner := choose().Choice, choose("--clouds", "hetzner").Choice
	require.Equal(t, hetzner.Options[1], all.Cheaper[0].Option)
	require.Less(t, all.Cheaper[0].Cost, all.Options[1].Cost/4)
	require.Empty(t, hetzner.Cheaper)
}

func TestMistypedNumbersAreNamed(t *testing.T) {
	require.Empty(t, doubtsOf([]byte("sizes: {2: 90%, 3: 10%}\nrecording: {share: 5%, composed_share: 50%}\nminutes: 2.125")))
	notes := doubtsOf([]byte("calls_per_hour: {India: 3.000}\nsizes: {2: 90%, 3: 28%}"))
	require.Len(t, notes, 2)
	require.Contains(t, notes[0], "write 3000")
	require.Contains(t, notes[1], "Line 2: the shares add up to 118 %")
	_, err := run(t, "rings: {devices: 200,000}")
	require.ErrorContains(t, err, "without separators of thousands")
}
