package apply

import (
	"encoding/base64"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/meridian-sfu/meridian/terraform/check/internal/fakeaws"
	"github.com/meridian-sfu/meridian/terraform/check/internal/tf"
)

func TestGlobalMeshWithItsDatabase(t *testing.T) {
	t.Parallel()
	cloud := fakeaws.Start(t, fakeaws.Options{})
	cloud.Zone("example.org")
	c := tf.New(t, tf.Terraform, filepath.Join(tf.Copy(t), "examples/global-aws"), cloud.Env()...)
	c.Vars(map[string]any{"zone": "example.org", "binary": binary, "protected": false})
	c.Apply()
	nodes(t, cloud, "us-east-1", "eu-west-1", "ap-south-1")
	c.Settled()

	inventory := cloud.Inventory()
	url := regexp.MustCompile(`postgres://meridian:\w{40}@meridian-database\.\w+\.eu-west-1\.rds\.amazonaws\.com:5432/meridian\?sslmode=verify-full&sslrootcert=`)
	for _, name := range []string{"us-east-1 /meridian/us-east", "eu-west-1 /meridian/eu-west", "ap-south-1 /meridian/ap-south"} {
		if text, _ := base64.StdEncoding.DecodeString(inventory.Parameters[name+"/environment"]); !url.Match(text) {
			t.Errorf("%s/environment lacks the database's URL", name)
		}
	}
	for _, i := range inventory.Instances {
		if strings.Contains(i.UserData, "postgres://") {
			t.Errorf("the user data of %s has the database's password", i.Name)
		}
	}

	// The first region started the mesh, and has the edges.
	c.Edit("main.tf", `{ name = "us-east", location = "us-east-1", edges = { max = 4 } },`, "")
	equal(t, "changes to others", besides(c.Plan(fresh), "delete", `["us-east"]`, `["us-east-1"]`),
		"update module.meridian.module.dns.aws_route53_record.delegation[0]: records")

	destroy(t, c, cloud)
}
