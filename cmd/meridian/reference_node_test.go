package main

import (
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// onlyAHang is a deadline that a slow machine does not reach.
const onlyAHang = 5 * time.Minute

const testSealKey = "the-seal-key-of-the-nodes-in-this-test"

// newNode creates a node that founds a mesh, unless change gives it seeds.
func newNode(t *testing.T, ca *meshnet.CA, region string, change func(*node.Config)) *testnode.Node {
	return testnode.New(t, ca, func(cfg *node.Config) {
		cfg.ID, cfg.Region, cfg.Keys = mesh.NodeID(region+"-1"), mesh.Region(region), token.Keys{devmesh.Key: devmesh.Secret}
		cfg.DrainDeadline, cfg.Checks.Reachability = 0, cli.Day
		change(cfg)
	})
}
