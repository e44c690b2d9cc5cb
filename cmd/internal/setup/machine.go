package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
)

const (
	zoneLabel = "edge."
	ports     = `Open these ports to the Internet:
  TCP 53, 80, 443, 7881
  UDP 53, 7882, 7946
`
)

// machine is what init and join know of the node that they make. The exported fields are for the template of its configuration.
type machine struct {
	Name, Region, Domain string
	Place                *node.Place // nil: that of the region
	Address              netip.Addr  // public
	Local                netip.Addr  // of the interface behind Address
	Dir, DataDir         string
	Seeds                []string // none on the first node
	Edge                 bool

	address                     string
	systemd, dryRun, skipChecks bool

	// These are set for a Replacement.
	restores bool
	restored []byte                   // the shared configuration, which fill writes
	fill     func(*node.Config) error // restores the data directory
}

func (m *machine) addFlags(cmd *cobra.Command, defaultAddress string) {
	f := cmd.Flags()
	f.BoolVar(&m.systemd, "systemd", false, "start the node as a service, and wait until it is ready; installs the unit and this program unless a package has")
	f.StringVar(&m.Region, "region", "", "region of this machine, such as eu-west (default: the nearest to its address)")
	f.StringVar(&m.Name, "name", "", "name of the node (default: the region, and a hash of the address)")
	f.StringVar(&m.address, "address", "", "public IP address of this machine (default: "+defaultAddress+")")
	f.StringVar(&m.Dir, "dir", "", "write into this directory, in place of /etc/meridian and /var/lib/meridian")
	f.BoolVar(&m.dryRun, "dry-run", false, "print what the node would be and needs, and change nothing")
	f.BoolVar(&m.skipChecks, "skip-checks", false, "do not test DNS and the firewall")
	cmd.MarkFlagsMutuallyExclusive("systemd", "dir")
}

// Zone returns the DNS zone that the nodes serve.
func (m *machine) Zone() string { return zoneLabel + m.Domain }

// DNSListen names an interface, because systemd-resolved has port 53 of another.
func (m *machine) DNSListen() netip.AddrPort { return netip.AddrPortFrom(m.Local, 53) }

// Advertise returns the address for other nodes.
func (m *machine) Advertise() string { return config.WithMeshPort(m.Address.String()) }

func (m *machine) configFile() string { return filepath.Join(m.Dir, filepath.Base(config.SystemFile)) }

// prepare checks the flags, and that the machine has no node yet.
func (m *machine) prepare() (err error) {
	m.Region, m.Name = strings.ToLower(m.Region), strings.ToLower(m.Name)
	if _, err := mesh.ParseRegion(m.Region); err != nil && m.Region != "" {
		return cli.UsageError("--region: %w", err)
	}
	if _, err := mesh.ParseNodeID(m.Name); err != nil && m.Name != "" {
		return cli.UsageError("--name: %w", err)
	}
	if m.Address, err = netip.ParseAddr(m.address); err != nil && m.address != "" {
		return cli.UsageError("--address: %q is not an IP address such as 203.0.113.10", m.address)
	}
	switch {
	case m.Dir != "":
		if m.Dir, err = cli.ExpandHome(m.Dir); err == nil {
			m.Dir, err = filepath.Abs(m.Dir)
		}
		if err != nil {
			return cli.UsageError("--dir: %w", err)
		}
		m.DataDir = filepath.Join(m.Dir, "data")
	case os.Geteuid() != 0 && !m.dryRun:
		return cli.UsageError("this writes to /etc/meridian and /var/lib/meridian: run it with sudo, or name another place with --dir")
	default:
		m.Dir, m.DataDir = filepath.Dir(config.SystemFile), config.SystemDataDir
	}
	if m.systemd && !exists("/run/systemd/system") {
		return cli.UsageError("--systemd: this machine does not run systemd: leave the flag out, and start the node with 'meridian serve'")
	}
	if m.dryRun {
		return nil
	}
	return m.checkVacant()
}

func (m *machine) checkVacant() error {
	if exists(m.configFile()) && m.restores {
		return cli.UsageError("this machine is a node already: to restore that, add --config %s\n"+
			"to start over, stop the node, and move %s and %s away", m.configFile(), m.Dir, m.DataDir)
	} else if exists(m.configFile()) {
		return cli.UsageError("this machine is a node already: %s exists, and nothing has changed\n"+
			"'meridian status' shows its mesh, and 'meridian invite' prints a new join line. To start over, stop the node, and move %s and %s away",
			m.configFile(), m.Dir, m.DataDir)
	}
	entries, err := os.ReadDir(m.DataDir)
	if slices.ContainsFunc(entries, m.isData) {
		return cli.UsageError("%s has the data of an earlier node: move it away", m.DataDir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// isData reports whether an entry of the data directory is in a new node's way.
func (m *machine) isData(e fs.DirEntry) bool {
	return e.Name() != "lost+found" && (e.Name() != backup.Folder || !m.restores)
}

// locate derives from the public address what the flags have left open, and says so.
func (m *machine) locate(cmd *cobra.Command) error {
	db, err := geo.Open("")
	if err != nil {
		return err
	}
	found, located := db.Lookup(m.Address)
	if _, known := node.PlaceOfRegion(mesh.Region(m.Region)); !known {
		if !located {
			return cli.UsageError("cannot tell where %s is: name the nearest known region with --region, such as us-east, eu-central or ap-southeast", m.Address)
		}
		m.Place = &node.Place{Latitude: found.Latitude, Longitude: found.Longitude}
		m.Region = cmp.Or(m.Region, string(m.Place.NearestRegion()))
	}
	sum := sha256.Sum256(m.Address.AsSlice())
	m.Name = cmp.Or(m.Name, fmt.Sprintf("%s-%x", m.Region, sum[:2]))
	cmd.Printf("Node %s in region %s, at %s\n", m.Name, m.Region, m.Address)
	if m.Place != nil {
		cmd.Printf("The address is near %s. If the machine is not, use --region.\n", strings.TrimPrefix(found.City+", "+found.Country, ", "))
	}
	return nil
}

// sourceAddress returns the address from which this machine reaches another, or that one if it is its own. It sends nothing.
func sourceAddress(ctx context.Context, to netip.Addr) (netip.Addr, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", netip.AddrPortFrom(to, 53).String())
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%s is not an address of this machine, which has no route there: %w", to, err)
	}
	defer func() { _ = conn.Close() }()
	from, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return from.Addr(), err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
