package tutorial

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestCapacityPlan(t *testing.T) {
	t.Parallel()
	laptop := newMachine(t, nil)
	// Calibrating takes minutes, so the reader gets the file that the same command wrote on the reference machine.
	calibration, err := os.ReadFile(filepath.Join("..", "..", "bench", "plan", "calibration.json"))
	require.NoError(t, err)
	laptop.write(filepath.Join(laptop.home, "calibration.json"), string(calibration))

	open(t, "tutorials/capacity-plan.md", everySection).follow(laptop)

	text, err := os.ReadFile(filepath.Join(laptop.home, "mesh.svg"))
	require.NoError(t, err)
	var picture struct {
		XMLName xml.Name `xml:"svg"`
	}
	require.NoError(t, xml.Unmarshal(text, &picture))
	require.Contains(t, string(text), "us-east")
	require.Contains(t, string(text), "eu-west")
}

func TestTwoMachines(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "curl", "openssl")
	n := testhosts.New(t)
	r := open(t, "tutorials/two-machines.md", everySection)
	laptop := newMachine(t, n.Host("laptop", "eth0@lan 10.0.0.100/24"))
	first := newMachine(t, n.Host("first", "eth0@lan 10.0.0.1/24"))
	second := newMachine(t, n.Host("second", "eth0@lan 10.0.0.2/24"))
	connect(t, laptop, first, second)
	r.machines = map[string]*machine{"laptop": laptop, "first": first, "second": second}

	r.follow(nil)

	r.interrupt("call", "second", "first")
	require.NoError(t, r.terminals["second"].err)
	require.NoError(t, r.terminals["first"].err)

	// The page says that the nodes find each other again.
	first.start("meridian serve meridian.yaml")
	second.start("meridian serve meridian.yaml")
	r.follow(nil, "6. Check the mesh status")
}

func TestMoveOver(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "curl", "sed")
	n := testhosts.New(t)
	r := open(t, "tutorials/move-over.md", everySection)
	first := newMachine(t, n.Host("first", "eth0@lan 10.0.0.1/24"))
	second := newMachine(t, n.Host("second", "eth0@lan 10.0.0.2/24"))
	laptop := newMachine(t, n.Host("laptop", "eth0@lan 10.0.0.9/24"))
	connect(t, first, second, laptop)
	r.machines = map[string]*machine{"second": second, "laptop": laptop}

	r.follow(first, "Prerequisites", "1. Check the file", "2. Start the node", "3. Make a call")
	r.interrupt("call", "first")
	require.NoError(t, r.terminals["first"].err)
	r.follow(first, "4. Write a meridian.yaml", "5. Add a second node")
	r.interrupt("call", "second", "first")
	require.NoError(t, r.terminals["first"].err)
}
