// Package testneed gives a test what it needs beyond Go: programs, root, network namespaces, a small disk, the meridian program of
// this source or of the last release, and time.
//
//	testneed.Programs(t, "ffmpeg", "ffprobe")
//	cmd := exec.CommandContext(t.Context(), testneed.Meridian(t), "version")
//	require.Eventually(t, done, testneed.Patience, 10*time.Millisecond)
//
// If the machine lacks something, the test is skipped with the command that brings it. Nothing is installed.
package testneed

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
)

// Patience is the deadline for everything that a test waits for on the real clock. Only a hang reaches it, however busy the machine is.
const Patience = 3 * time.Minute

// debianPackages names the Debian package of each program whose package has another name.
var debianPackages = map[string]string{
	"dig":             "bind9-dnsutils",
	"ffprobe":         "ffmpeg",
	"flock":           "util-linux",
	"initdb":          "postgresql",
	"ip":              "iproute2",
	"nft":             "nftables",
	"node":            "nodejs",
	"promtool":        "prometheus",
	"runuser":         "util-linux",
	"setpriv":         "util-linux",
	"systemd-analyze": "systemd",
	"tc":              "iproute2",
	"turnserver":      "coturn",
	"unshare":         "util-linux",
}

// Programs skips the test unless all the programs are on PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		Program(t, name)
	}
}

// Program returns the path of a program. It looks on PATH and then in the folders that match the patterns, and skips the test if the
// program is in none of them.
func Program(t testing.TB, name string, folderPatterns ...string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, pattern := range folderPatterns {
		if paths, _ := filepath.Glob(filepath.Join(pattern, name)); len(paths) > 0 {
			return paths[len(paths)-1]
		}
		fixed, _, _ := strings.Cut(pattern, "*")
		dependOn(fixed)
	}
	for _, folder := range filepath.SplitList(os.Getenv("PATH")) {
		dependOn(filepath.Join(folder, name))
	}
	debian, ok := debianPackages[name]
	if !ok {
		debian = name
	}
	t.Skipf("needs %s: sudo apt-get install %s", name, debian)
	return ""
}

// dependOn makes Go's test cache run the test again when a file appears or changes. The cache watches only paths that begin with the
// module's folder, so the path leads from the working directory to the file.
func dependOn(file string) {
	here, err := os.Getwd()
	if err != nil {
		return
	}
	if way, err := filepath.Rel(here, file); err == nil {
		_, _ = os.Stat(here + string(filepath.Separator) + way)
	}
}

// Root skips the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: sudo make test")
	}
}

// Namespaces skips the test unless it can create network namespaces.
func Namespaces(t testing.TB) {
	t.Helper()
	Root(t)
	Programs(t, "ip")
	Privilege(t, netns.Available())
}

// Privilege skips the test if err is not nil. The error is the result of trying something that root may do on Linux, but that a
// container can forbid.
func Privilege(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Skipf("needs Linux and all rights of root (in a container: docker run --privileged): %v", err)
	}
}
