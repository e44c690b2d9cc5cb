package configs

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meridian-sfu/meridian/terraform/check/internal/fakeaws"
	"github.com/meridian-sfu/meridian/terraform/check/internal/tf"
)

// plannedRegion is a region in the JSON of 'meridian plan --terraform'.
type plannedRegion struct {
	Cloud string
	Nodes int
	Edges int `json:"edges_at_most"`
}

// planner builds the program. Its result writes a configuration for some regions into a folder beside the modules.
func planner(t *testing.T) func(t *testing.T, dir string, places ...string) []plannedRegion {
	t.Helper()
	program, scenario := filepath.Join(t.TempDir(), "meridian"), filepath.Join(t.TempDir(), "scenario.yaml")
	if out, err := exec.Command("go", "-C", tf.Root(t), "build", "-ldflags=-w", "-o", program, "./cmd/meridian").CombinedOutput(); err != nil {
		t.Fatalf("build meridian: %v\n%s", err, out)
	}
	write(t, scenario, "calls_per_hour: {Germany: 2000, United States: 2000, India: 100, Germany/United States: 200}\nredundancy: none\n"+
		"rings: {devices: 5000, per_hour: 250}\nrecording: {share: 0.01}\n"+
		"audiences: [{from: Germany, cameras: 1, encoder: {}, viewers: {Germany: 500}, webrtc_viewers: 0, minutes: 60, per_month: 1}]\n")
	return func(t *testing.T, dir string, places ...string) []plannedRegion {
		t.Helper()
		cmd := exec.Command(program, "plan", scenario, "--choose-regions", fmt.Sprint(len(places)), "--keep", strings.Join(places, ","),
			"--terraform", dir, "--modules", filepath.Join(filepath.Dir(dir), "modules"), "--quota", "letsencrypt.certificates=99", "--json")
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		var result struct {
			Terraform struct{ Regions []plannedRegion }
		}
		if err != nil || json.Unmarshal(out, &result) != nil || len(result.Terraform.Regions) != len(places) {
			t.Fatalf("meridian plan for %v: %v\n%.500s", places, err, out)
		}
		return result.Terraform.Regions
	}
}

// The configurations of 'meridian plan --terraform' are formatted and valid for each cloud and each mix, and a plan has their machines.
func TestWhatThePlannerWrites(t *testing.T) {
	t.Parallel()
	writeConfig, hcloud := planner(t), standIn(t)

	t.Run("valid", func(t *testing.T) {
		withEachTool(t, func(t *testing.T, tool tf.Tool) {
			c, root := tf.New(t, tool, tf.Copy(t)), "variable \"unknown\" {}\n"
			c.Provider("hetznercloud/hcloud", hcloud)
			var written []string
			for name, places := range map[string][]string{
				"aws": {"eu-central-1", "us-east-2"}, "gcp": {"europe-west1", "us-east4"}, "hetzner": {"fsn1", "ash"},
				"aws_gcp": {"eu-central-1", "us-east4"}, "gcp_hetzner": {"us-east4", "fsn1"}, "all": {"ap-south-1", "us-east4", "fsn1"},
			} {
				writeConfig(t, filepath.Join(c.Dir, name), places...)
				written = append(written, name)
				root += fmt.Sprintf("module %q {\n  source = \"./%[1]s\"\n", name)
				text, _ := os.ReadFile(filepath.Join(c.Dir, name, "main.tf"))
				for _, variable := range regexp.MustCompile(`(?m)^variable "(\w+)"`).FindAllStringSubmatch(string(text), -1) {
					root += variable[1] + " = var.unknown\n"
				}
				root += "}\n"
			}
			write(t, filepath.Join(c.Dir, "main.tf"), root)
			c.Run("fmt", append([]string{"-check", "-diff"}, written...)...)
			c.Run("validate")
		})
	})

	t.Run("planned", func(t *testing.T) {
		t.Parallel()
		cloud, dir := fakeaws.Start(t, fakeaws.Options{}), filepath.Join(tf.Copy(t), "mesh")
		cloud.Zone("example.org")
		want := map[string]int{}
		for _, r := range writeConfig(t, dir, "eu-central-1", "ap-south-1", "us-east4") {
			want[r.Cloud+" nodes"] += r.Nodes
			want[r.Cloud+" edges"] += r.Edges
		}
		write(t, filepath.Join(dir, "test_override.tf"), `provider "google" { universe_domain = "test" }`) // as in testdata/common.tf
		c := tf.New(t, tf.Terraform, dir, slices.Concat(cloud.Env(), google(t))...)
		c.Vars(map[string]any{"zone": "example.org", "binary": map[string]any{"amd64": map[string]string{"url": "https://example.org/m", "sha256": strings.Repeat("a", 64)}}})
		c.Vars(map[string]any{
			"database_url": "postgres://db.example.org/meridian", "recordings_bucket": map[string]string{"region": "eu-west-1", "bucket": "b"},
			"cdn_url": "https://cdn.example.org", "encoder_networks": []string{"203.0.113.0/24"},
			"recordings_key": map[string]string{"access_key": "a", "secret": "s"},
			"backups":        map[string]any{"key": strings.Repeat("a", 64), "s3": map[string]any{"region": "eu-west-1", "bucket": "b", "path_style": true, "access_key": "a", "secret": "s"}},
		})

		got := map[string]int{}
		for _, r := range c.Plan().Resources {
			walk(r.Type, r.Change.After, func(attribute string, value any) {
				switch number, _ := value.(float64); attribute {
				case "aws_instance.instance_type":
					got["aws nodes"]++
				case "google_compute_instance.machine_type":
					got["gcp nodes"]++
				case "aws_autoscaling_group.max_size":
					got["aws edges"] += int(number)
				case "google_compute_region_autoscaler.autoscaling_policy.max_replicas":
					got["gcp edges"] += int(number)
				}
			})
		}
		if len(got) != 4 || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("Terraform plans %v, want %v", got, want)
		}
	})
}
