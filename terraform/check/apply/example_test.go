package apply

import (
	"encoding/base64"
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

func TestMain(m *testing.M) { tf.Main(m) }

const (
	example = "examples/three-regions-one-cloud"

	// Nothing but the tool changes the account, so most plans need not read every resource again.
	fresh = "-refresh=false"

	// Lines of the example's list of regions.
	euWest  = `{ name = "eu-west", cloud = "aws", location = "eu-west-1" },`
	apSouth = `{ name = "ap-south", cloud = "aws", location = "ap-south-1" },`
	saEast  = `{ name = "sa-east", cloud = "aws", location = "sa-east-1" },`

	// The delegation lists all nodes as name servers, so it is the only thing that they share.
	delegation = "update module.dns.aws_route53_record.delegation[0]: records"
)

var binary = map[string]any{"amd64": map[string]string{"url": "https://example.org/meridian", "sha256": strings.Repeat("a", 64)}}

// tokens returns join tokens that are valid until 2100. Only nodes check the signature.
func tokens(regions ...string) map[string]any {
	byRegion := map[string]string{}
	for _, region := range regions {
		claims := fmt.Appendf(nil, `{"region":%q,"uses":20,"exp":4102444800,"ca":"ab"}`, region)
		byRegion[region] = "mjt1." + base64.RawURLEncoding.EncodeToString(claims) + ".AAAA"
	}
	return map[string]any{"join_tokens": byRegion}
}

// threeRegions returns the example in a copy of terraform/, and a new account for it.
func threeRegions(t *testing.T, tool tf.Tool, copied string) (*tf.Config, *fakeaws.Cloud) {
	t.Helper()
	cloud := fakeaws.Start(t, fakeaws.Options{})
	c := tf.New(t, tool, filepath.Join(copied, example), cloud.Env()...)
	c.Vars(tokens("us-east"))
	c.Vars(map[string]any{
		"zone": cloud.Zone("example.org"), "binary": binary, "api_keys": map[string]string{"app": strings.Repeat("s", 32)},
		"issuer": "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----\n",
	})
	return c, cloud
}

func equal(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n%s\nwant:\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

var newRevision = regexp.MustCompile(`^update .*aws_ssm_parameter\.secret\["manifest-|^replace .*terraform_data\.rollout`)

// besides returns the changes of a plan, without those that do the action to resources whose address has one of the parts. It also leaves out
// the new revision of the manifests, which list all nodes.
func besides(p tf.Plan, action string, parts ...string) []string {
	return slices.DeleteFunc(p.Changes(), func(change string) bool {
		return newRevision.MatchString(change) || strings.HasPrefix(change, action+" ") && slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(change, part) })
	})
}

// nodes checks that the account runs exactly these nodes, that each knows its own addresses and disk, and that DNS leads to them. It
// returns the IDs of all machines, those of edges too.
func nodes(t *testing.T, cloud *fakeaws.Cloud, want ...string) (ids []string) {
	t.Helper()
	inventory := cloud.Inventory()
	var names, records, wantRecords []string
	for _, i := range inventory.Instances {
		ids = append(ids, i.ID)
		if i.Group != "" {
			continue
		}
		names = append(names, i.Name)
		host := i.Name + ".mesh.example.org"
		wantRecords = append(wantRecords, host+" A "+i.PublicIP, host+" AAAA "+i.IPv6, "call.example.org NS "+host+".")
		for _, text := range []string{i.PublicIP + ":7946", `"` + i.IPv6 + `"`, "Store_" + strings.ReplaceAll(i.Volumes["/dev/sdf"], "-", "") + "'"} {
			if !strings.Contains(i.UserData, text) {
				t.Errorf("the user data of %s lacks %s", i.Name, text)
			}
		}
	}
	for _, r := range inventory.Records {
		for _, value := range r.Values {
			records = append(records, r.Name+" "+r.Type+" "+value)
		}
	}
	equal(t, "nodes", names, want...)
	equal(t, "records", records, wantRecords...)
	return ids
}

// among checks that each of some machines is one of all.
func among(t *testing.T, some, all []string) {
	t.Helper()
	for _, id := range some {
		if !slices.Contains(all, id) {
			t.Errorf("a machine was replaced: %s is not in %s", id, all)
		}
	}
}

func destroy(t *testing.T, c *tf.Config, cloud *fakeaws.Cloud) {
	t.Helper()
	if len(cloud.Inventory().All) == 0 {
		t.Error("the account is empty before the destroy")
	}
	c.Destroy(fresh)
	equal(t, "left in the account", cloud.Inventory().All)
}

// withoutWaiting keeps later applies from asking the nodes, since moto runs no machines.
func withoutWaiting(c *tf.Config) {
	c.Edit("main.tf", `module "mesh" {`, "module \"mesh\" {\nrollout_minutes = 0")
}

func TestAddANodeAndARegion(t *testing.T) {
	t.Parallel()
	c, cloud := threeRegions(t, tf.Terraform, tf.Copy(t))
	withoutWaiting(c)
	c.Apply()
	before := nodes(t, cloud, "us-east-1", "us-east-2", "eu-west-1", "ap-south-1")

	if templates := cloud.Inventory().LaunchTemplates; len(templates) != 1 || !strings.Contains(templates[0].UserData, "call.example.org:7946") {
		t.Error("edges do not join through the entry")
	}

	// A mesh that does not grow reads no quotas.
	cloud.Set(fakeaws.Account{QuotasDenied: true})
	c.Settled()

	c.Edit("main.tf", "nodes = 2", "nodes = 3")
	c.Edit("main.tf", apSouth, apSouth+saEast)
	c.Vars(tokens("us-east", "sa-east"))
	cloud.Set(fakeaws.Account{Quotas: map[string]float64{fakeaws.ElasticAddresses: 3}}) // the mesh's own addresses count once
	plan := c.Plan(fresh)
	equal(t, "changes to others", besides(plan, "create", `us-east-3"]`, `["sa-east"]`, `["sa-east-1"]`), delegation)
	c.Apply(plan.File)
	among(t, before, nodes(t, cloud, "us-east-1", "us-east-2", "us-east-3", "eu-west-1", "ap-south-1", "sa-east-1"))

	destroy(t, c, cloud)
}

func TestRemoveANodeAndARegion(t *testing.T) {
	t.Parallel()
	c, cloud := threeRegions(t, tf.OpenTofu, tf.Copy(t))
	withoutWaiting(c)
	c.Edit("main.tf", apSouth, apSouth+saEast)
	c.Vars(tokens("us-east", "sa-east"))
	c.Apply()
	before := nodes(t, cloud, "us-east-1", "us-east-2", "eu-west-1", "ap-south-1", "sa-east-1")

	// The first three regions have the issuer, so the fourth gets it when one of them leaves. Its machine keeps running.
	c.Edit("main.tf", "nodes = 2", "nodes = 1")
	c.Edit("main.tf", euWest, "")
	leaving := []string{`us-east-2"]`, `["eu-west"]`, `["eu-west-1"]`}
	const fourth = `module.region["sa-east"].`
	equal(t, "changes to others, with a new issuer", besides(c.Plan(), "delete", leaving...), delegation,
		"create "+fourth+`aws_iam_instance_profile.node["issuer"]`,
		"create "+fourth+`aws_iam_role.node["issuer"]`,
		"create "+fourth+`aws_iam_role_policy.node["issuer"]`,
		"create "+fourth+`aws_ssm_parameter.secret["issuer.pem"]`,
		"delete "+fourth+`aws_ssm_parameter.secret["join-token"]`,
		"update "+fourth+`aws_iam_role_policy.node["member"]: policy`,
		"update "+fourth+`aws_instance.node["sa-east-1"]: iam_instance_profile`,
	)

	c.Edit("main.tf", "issuers     = 3", "issuers = 2")
	plan := c.Plan(fresh)
	equal(t, "changes to others", besides(plan, "delete", leaving...), delegation)
	c.Apply(plan.File)
	among(t, nodes(t, cloud, "us-east-1", "ap-south-1", "sa-east-1"), before)
	for _, left := range cloud.Inventory().All {
		if strings.Contains(left, "eu-west") {
			t.Errorf("left of the region: %s", left)
		}
	}

	destroy(t, c, cloud)
}

// A state that the last release's modules made keeps its machines and all else with today's, in an account that may not read quotas.
func TestStateOfTheLastRelease(t *testing.T) {
	t.Parallel()
	commit, err := os.ReadFile(filepath.Join(tf.Root(t), "testdata/release/commit"))
	if err != nil {
		t.Fatal(err)
	}
	old := t.TempDir()
	archive := filepath.Join(old, "source.tar")
	if out, err := exec.Command("git", "-C", tf.Root(t), "archive", "-o", archive, strings.TrimSpace(string(commit)), "terraform", "deploy/systemd").CombinedOutput(); err != nil {
		t.Skipf("needs the last release's commit: run the test in a clone, after 'git fetch --unshallow': %s", out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", old).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c, cloud := threeRegions(t, tf.Terraform, filepath.Join(old, "terraform"))
	c.Apply()

	modules := filepath.Join(old, "terraform/modules")
	if err := os.RemoveAll(modules); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(tf.Copy(t), "modules"), modules); err != nil {
		t.Fatal(err)
	}
	cloud.Set(fakeaws.Account{QuotasDenied: true})

	equal(t, "changes", besides(c.Plan(), "create"))
}
