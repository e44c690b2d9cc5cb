package configs

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meridian-sfu/meridian/terraform/check/internal/fakeaws"
	"github.com/meridian-sfu/meridian/terraform/check/internal/limits"
	"github.com/meridian-sfu/meridian/terraform/check/internal/tf"
)

// root returns the root module testdata/NAME.tf, in a folder with the modules and examples, and its account at AWS.
func root(t *testing.T, tool tf.Tool, name string) (*tf.Config, *fakeaws.Cloud) {
	t.Helper()
	cloud, dir := fakeaws.Start(t, fakeaws.Options{}), tf.Copy(t)
	for _, file := range []string{"common.tf", name + ".tf"} {
		text, err := os.ReadFile(filepath.Join("testdata", file))
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, file), string(text))
	}
	return tf.New(t, tool, dir, append(cloud.Env(), google(t)...)...), cloud
}

// A plan with the real providers reaches every kind of resource at AWS and Google Cloud, and no cloud would reject one of its values.
func TestPlan(t *testing.T) {
	t.Parallel()
	withEachTool(t, func(t *testing.T, tool tf.Tool) {
		c, cloud := root(t, tool, "plan")
		cloud.Zone("example.org")
		write(t, filepath.Join(c.Dir, "examples/global-gcp/test_override.tf"), `provider "google" { universe_domain = "test" }`) // as in the root
		write(t, filepath.Join(c.Dir, "meridian.tar.gz"), "a release")

		seen := map[string]bool{}
		for _, r := range c.Plan().Resources {
			if r.Change.After["zone"] == "northamerica-northeast1-b" {
				t.Errorf("%s is in a zone without its machine type", r.Address)
			}
			walk(r.Type, r.Change.After, func(attribute string, value any) {
				seen[attribute] = true
				if text, ok := value.(string); ok && limits.Problem(attribute, text) != "" {
					t.Errorf("%s: %s: %s", r.Address, attribute, limits.Problem(attribute, text))
				}
			})
		}

		// No plan knows these values. The modules' own tests check them, in the runs long_names.
		unknown := []string{"aws_instance.user_data", "google_compute_instance.metadata", "google_storage_bucket.name"}
		for _, attribute := range limits.Attributes() {
			if !seen[attribute] && !strings.HasPrefix(attribute, "hcloud_") && !slices.Contains(unknown, attribute) {
				t.Errorf("%s has a limit, but is not in the plan", attribute)
			}
		}
		for _, folder := range folders(t) {
			for _, kind := range declared(t, folder, "resource") {
				if !seen[kind] && !strings.HasPrefix(kind, "hcloud_") {
					t.Errorf("%s: no %s is planned: add one to testdata/plan.tf", folder, kind)
				}
			}
		}
	})
}

// walk visits a value and all that it contains. The values of a map are visited under the map's name, too.
func walk(name string, value any, visit func(name string, value any)) {
	visit(name, value)
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			walk(name, element, visit)
		}
	case map[string]any:
		for key, element := range value {
			visit(name, element)
			walk(name+"."+key, element, visit)
		}
	}
}

// refuses checks that a plan fails with exactly one error for each text.
func refuses(t *testing.T, c *tf.Config, texts ...string) {
	t.Helper()
	out, err := c.Try("plan", "-json")
	if (err != nil) != (len(texts) > 0) {
		t.Errorf("plan: %v, want %d errors", err, len(texts))
	}
	for line := range strings.Lines(out) {
		var message struct{ Diagnostic diagnostic }
		if json.Unmarshal([]byte(line), &message) != nil || message.Diagnostic.Severity != "error" {
			continue
		}
		i := slices.IndexFunc(texts, func(text string) bool { return strings.Contains(message.Diagnostic.String(), text) })
		if i < 0 {
			t.Errorf("unexpected error: %s", message.Diagnostic)
			continue
		}
		texts = slices.Delete(texts, i, i+1)
	}
	for _, text := range texts {
		t.Errorf("no error says %q", text)
	}
}

func TestBadInputIsRefusedByThePlan(t *testing.T) {
	t.Parallel()
	withEachTool(t, func(t *testing.T, tool tf.Tool) {
		c, cloud := root(t, tool, "refusals")
		cloud.Set(fakeaws.Account{
			Disabled: []string{"af-south-1"},
			Quotas:   map[string]float64{fakeaws.ElasticAddresses: 5, fakeaws.StandardVCPUs: 16},
		})
		refuses(t, c,
			"voters: 3 are required, but these regions will have 1",
			"AWS has no region eu-west-9, or this account has not enabled it ('aws account enable-region'). It can use ap-east-1, ",
			"AWS has no region af-south-1, or this account has not enabled it",
			"size: eu-west-2 has no c7i.enormous",
			"addresses needs 6 elastic IP addresses, with those that the account has, but eu-west-1 allows 5. Plan fewer machines, or run "+
				"'aws service-quotas request-service-quota-increase --region eu-west-1 --service-code ec2 --quota-code L-0263D0A3 --desired-value 6'.",
			"vcpus needs 18 on-demand vCPUs, for all nodes and edges.max, but us-east-1 allows 16.",
			"Google Cloud has no region europe-west99",
			"older needs 20 of C3-CPUS-per-project-region, but us-west1 allows 8. older needs 5 of IN-USE-ADDRESSES-per-project-region, but us-west1 allows 4.",
			"newer needs 8 of CPUS-PER-VM-FAMILY-per-project-region, but us-west1 allows 6.",
		)
	})
}

func TestRestrictedAccount(t *testing.T) {
	t.Parallel()
	c, cloud := root(t, tf.Terraform, "restricted")
	cloud.Set(fakeaws.Account{QuotasDenied: true, NoDebian: true})
	refuses(t, c,
		"without the permission to read quotas, set check_quotas = false", // for addresses
		"without the permission to read quotas, set check_quotas = false", // for vCPUs
		"image: this account cannot see Debian's images in eu-west-2",
	)
}
