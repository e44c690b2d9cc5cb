package testdb

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meridian-sfu/meridian/internal/testneed"
)

// serverScript runs a server from the programs in the folder $0. It prints the folder of the server's socket when the server is ready.
// When its input ends, which happens however the test process ends, it stops the server and removes the files. Only the owner and
// root can reach the socket. The folder is in /tmp, because the path of a socket has about 100 bytes at most.
const serverScript = `
dir=$(mktemp -d /tmp/meridian-postgres.XXXXXX) && cd "$dir" || exit
trap '"$0/pg_ctl" -D data -m immediate stop >/dev/null 2>&1; rm -rf "$dir"' EXIT
trap exit HUP INT TERM PIPE
if "$0/initdb" -D data -U meridian -A trust -E UTF8 --no-locale --no-sync >log 2>&1 &&
	"$0/pg_ctl" -D data -l log -w -t 600 -o "-h '' -p 5432 -k $dir" start >/dev/null; then
	echo "$dir"
	read -r _
else
	cat log >&2
fi`

// own is the server of this process.
var own struct {
	once  sync.Once
	url   string
	err   error
	input io.Closer // of serverScript; kept here so that the garbage collector does not close it
}

// server returns the URL of the server that MERIDIAN_TEST_POSTGRES names, or else of this process's own.
func server(t testing.TB) string {
	t.Helper()
	if named := os.Getenv("MERIDIAN_TEST_POSTGRES"); named != "" {
		return named
	}
	initdb, err := filepath.EvalSymlinks(testneed.Program(t, "initdb", "/usr/lib/postgresql/*/bin"))
	if err != nil {
		t.Fatal(err)
	}
	command := []string{"sh", "-c", serverScript, filepath.Dir(initdb)}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root; 65534 is nobody
		command = append([]string{testneed.Program(t, "setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups"}, command...)
	}
	own.once.Do(func() { own.url, own.input, own.err = start(command) })
	if own.err != nil {
		t.Fatalf("testdb: start PostgreSQL: %v", own.err)
	}
	return own.url
}

// start runs serverScript, and returns the server's URL and the script's input.
func start(command []string) (string, io.Closer, error) {
	cmd := exec.CommandContext(context.Background(), command[0], command[1:]...) // #nosec G204 -- our script
	cmd.Dir = "/"
	var problems strings.Builder
	cmd.Stderr = &problems
	input, err := cmd.StdinPipe()
	if err != nil {
		return "", nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	dir, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		_ = cmd.Wait() // its messages say more than its status
		return "", nil, fmt.Errorf("%w: %s", err, problems.String())
	}
	return "postgres:///postgres?user=meridian&port=5432&host=" + url.QueryEscape(strings.TrimSpace(dir)), input, nil
}
