package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Port is the HTTP port of every node.
const Port = 7880

// Config describes a run.
type Config struct {
	Faults []string // names of Faults
	Trials int      // of each fault; with Random, of all together
	Random bool     // the seed draws each trial's fault
	Seed   uint64
	Nodes  int
	RTT    time.Duration // between two nodes; callers have half of it to any node
	Hold   time.Duration // how long a fault lasts that does not end by itself
	Nice   int           // scheduling priority of all programs
	Logs   string        // folder for the logs of nodes and browsers; empty: they are not kept
	// Diagnose compares the mesh's verdicts with the gaps that the callers measure.
	Diagnose bool
	// GeoDNS gives the plain SDKs the URLs of /v1/edge in place of a load balancer's. Setup has to configure Zone.
	GeoDNS bool

	Key, Secret string   // API key; the secret is also the admin token
	Browser     []string // the command of web/e2e/stamped.mjs, or with Native that of test/sdk/native.mjs
	// Native says that the callers are not browsers, but use LiveKit's Rust SDK on libwebrtc.
	Native bool
	// Setup writes the configurations of the nodes into dir, and returns how to run them. They send their events to the URL hooks, and
	// their recordings to BucketBeside(hooks).
	Setup func(dir string, addresses []netip.Addr, hooks string) ([]Server, error)
	// Peer says that the servers are not Meridian. Then only media is measured, all callers use the plain SDK, and the room is on the victim.
	Peer bool
	// Shared is a program that the servers need, such as their database. It runs in the host of the application, and is spared. It may be empty.
	Shared []string
}

// Bucket is one that takes its name in the path.
type Bucket struct{ Endpoint, Region, Name, AccessKey, Secret string }

// Server is a node.
type Server struct {
	ID      string
	Region  mesh.Region // empty for a peer
	Command []string
	Former  []string // the command of the release before, for the fault "upgrade"; empty: Command
	DataDir string
}

// DefaultConfig returns the settings of the published figures.
func DefaultConfig() Config {
	return Config{Trials: 30, Nodes: 3, RTT: 40 * time.Millisecond, Hold: 5 * time.Second}
}

// Validate returns all problems of the settings that a person chooses.
func (c *Config) Validate() error {
	var errs []error
	for _, name := range c.Faults {
		if f, ok := faultNamed(name); !ok {
			errs = append(errs, fmt.Errorf("there is no fault %q", name))
		} else if c.Peer && !f.anyServer {
			errs = append(errs, fmt.Errorf("the fault %q needs Meridian's own routes: with --peer choose kill, vanish or address", name))
		} else if c.Native && f.native == nil {
			errs = append(errs, fmt.Errorf("the fault %q needs browsers: with --native choose from %s", name, strings.Join(NativeFaults(), ", ")))
		}
	}
	if c.Native && c.Peer {
		errs = append(errs, errors.New("--peer is measured with browsers: leave out --native"))
	}
	if c.GeoDNS && (c.Peer || c.Nodes != 3) {
		errs = append(errs, errors.New("--geodns needs one node in each of three regions: leave out --peer and --nodes"))
	}
	if c.Diagnose && c.Peer {
		errs = append(errs, errors.New("--diagnose needs Meridian's timelines: leave out --peer"))
	}
	if len(c.Faults) == 0 || c.Trials < 1 {
		errs = append(errs, errors.New("at least one fault and one trial are needed"))
	}
	if least := map[bool]int{false: 3, true: 2}[c.Peer]; c.Nodes < least || c.Nodes > 9 {
		errs = append(errs, fmt.Errorf("--nodes must be %d to 9, not %d", least, c.Nodes))
	}
	if c.RTT < 0 || c.RTT > time.Second || c.Hold < time.Second || c.Hold > 30*time.Minute {
		errs = append(errs, errors.New("--rtt must be 0 to 1s, and --hold 1s to 30m"))
	}
	return errors.Join(errs...)
}

// step is a planned trial.
type step struct {
	fault  string
	victim int
	delay  time.Duration // before the fault, so that it meets timers at any phase
}

// schedule returns the trials, which depend on the settings alone.
func (c *Config) schedule() (steps []step) {
	rng := rand.New(rand.NewPCG(c.Seed, 0)) // #nosec G404 -- repeatable by design
	var names []string
	for _, name := range c.Faults {
		names = append(names, slices.Repeat([]string{name}, c.Trials)...)
	}
	if c.Random {
		rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:c.Trials]
	}
	for _, name := range names {
		steps = append(steps, step{name, rng.IntN(c.Nodes), time.Duration(rng.IntN(1000)) * time.Millisecond})
	}
	return steps
}
