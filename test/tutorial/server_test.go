package tutorial

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// server is a machine that runs a node as deploy/systemd describes. Its shells see folders of the test in place of /etc, /var and
// /usr/local/bin, so the commands of a page can name the real paths.
type server struct {
	*machine
	root string // has those folders
}

// newServer returns a server with the program and its user, but without a configuration.
func newServer(t *testing.T, host *testhosts.Host) *server {
	t.Helper()
	unit, err := filepath.Abs(filepath.Join("..", "..", "deploy", "systemd", "meridian.service"))
	require.NoError(t, err)
	require.FileExists(t, unit)
	s := &server{machine: &machine{t: t, home: t.TempDir(), host: host}, root: t.TempDir()}
	s.env = []string{"HOME=" + s.home, "PATH=" + standIns(t) + ":/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "UNIT=" + unit, "RUN=" + s.root, "ROOT=" + s.root}
	// 'ip netns exec' gives each shell a mount namespace of its own (ip-netns(8)). If a mount fails, the shell ends before the step.
	s.prelude = `for dir in /usr/local/bin /var /etc; do mount --no-mtab --bind "$ROOT$dir" "$dir"; done` + "\n"
	for _, dir := range []string{"etc/meridian", "var/lib", "usr/local/bin"} {
		require.NoError(t, os.MkdirAll(s.path(dir), 0o755))
	}
	s.write(s.path("etc/passwd"), "root:x:0:0::/root:/bin/sh\nmeridian:x:61000:61000::/var/lib/meridian:/usr/sbin/nologin\n")
	s.write(s.path("etc/group"), "root:x:0:\nmeridian:x:61000:\n")
	s.write(s.path("etc/pam.d/runuser"), "auth sufficient pam_rootok.so\nsession required pam_permit.so\n")
	copyProgram(t, s.path("usr/local/bin/meridian"))
	t.Cleanup(func() {
		host.Kill() // before the folders are removed
		if log, err := os.ReadFile(s.path("log")); err == nil && t.Failed() {
			t.Logf("the log of the node on %s:\n%s", host.Addr(), log)
		}
	})
	return s
}

// path returns where the test finds a file of the server.
func (s *server) path(name string) string { return filepath.Join(s.root, name) }

// copyProgram writes a copy of the meridian program, because the node's user may not read Go's build cache.
func copyProgram(t *testing.T, name string) {
	t.Helper()
	from, err := os.Open(testneed.Meridian(t))
	require.NoError(t, err)
	defer from.Close()
	to, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	require.NoError(t, err)
	_, err = io.Copy(to, from)
	require.NoError(t, err)
	require.NoError(t, to.Close())
}

// loseDisk kills the node, and deletes its configuration and its data folder.
func (s *server) loseDisk() {
	s.t.Helper()
	s.run("kill the node", `kill -KILL "$(cat "$RUN/pid")"; flock "$RUN/lock" true`, "")
	require.NoError(s.t, os.RemoveAll(s.path("etc/meridian")))
	require.NoError(s.t, os.RemoveAll(s.path("var/lib/meridian")))
}

// running returns the file of the program that the node runs.
func (s *server) running() os.FileInfo {
	s.t.Helper()
	info, err := os.Stat(fmt.Sprintf("/proc/%s/exe", s.run("the node's process", `cat "$RUN/pid"`, "…")))
	require.NoError(s.t, err)
	return info
}
