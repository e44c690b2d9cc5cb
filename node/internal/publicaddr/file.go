package publicaddr

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"strings"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config.File has one address on each line. With it a node that restarts is reachable before any witness is, as when a whole mesh restarts.

// load returns the stored addresses. What cannot be read is found again.
func (f *Finder) load() (ips []netip.Addr) {
	if f.cfg.File == "" {
		return nil
	}
	text, err := os.ReadFile(f.cfg.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.log.Warn("starting without the stored public address", "err", err)
	}
	for field := range strings.FieldsSeq(string(text)) {
		if ip, err := netip.ParseAddr(field); err == nil && mesh.IsPublic(ip) {
			ips = append(ips, ip.Unmap())
		}
	}
	return ips
}

func (f *Finder) save() {
	if f.cfg.File == "" {
		return
	}
	var text []byte
	for _, ip := range f.IPs() {
		text = append(ip.AppendTo(text), '\n')
	}
	if err := disk.Replace(f.cfg.File, text, 0o600); err != nil {
		f.log.Warn("the public address cannot be stored", "file", f.cfg.File, "err", err)
	}
}
