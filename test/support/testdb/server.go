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

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// prelude begins each script. It makes a folder, to which only the owner and root have access, and calls the script's function finish when the
// script ends. A script ends with its input, which happens however the test process ends. The folder is in /tmp, because the path of a socket
// has about 100 bytes at most. $0 is the folder of the programs.
const prelude = `
dir=$(mktemp -d /tmp/meridian-postgres.XXXXXX) && cd "$dir" || exit
trap 'finish >/dev/null 2>&1; rm -rf "$dir"' EXIT
trap exit HUP INT TERM PIPE
bin=$0
fail() { cat log >&2; exit 1; }
create() { "$bin/initdb" -D "$1" -U meridian -A trust -E UTF8 --no-locale --no-sync >>log 2>&1 || fail; }
start() { mkdir -p "$1.socket" && "$bin/pg_ctl" -D "$1" -l log -w -t 600 -o "-h '' -p 5432 -k $dir/$1.socket" start >/dev/null || fail; }
`

// serverScript runs a server.
const serverScript = `
finish() { "$bin/pg_ctl" -D data -m immediate stop; }
create data
start data
echo "$dir"
read -r _`

// own is the server of this process.
var own struct {
	once   sync.Once
	script *script // kept here so that the garbage collector does not close its input
	err    error
}

// server returns the URL of the server that MERIDIAN_TEST_POSTGRES names, or else of this process's own.
func server(t testing.TB) string {
	t.Helper()
	if named := os.Getenv("MERIDIAN_TEST_POSTGRES"); named != "" {
		return named
	}
	command := commandOf(t, serverScript, postgresPrograms(t))
	own.once.Do(func() { own.script, own.err = start(command) })
	if own.err != nil {
		t.Fatalf("testdb: start PostgreSQL: %v", own.err)
	}
	return urlOf(own.script.dir + "/data.socket")
}

func postgresPrograms(t testing.TB) (folder string) {
	t.Helper()
	initdb, err := filepath.EvalSymlinks(testneed.Program(t, "initdb", "/usr/lib/postgresql/*/bin"))
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(initdb)
}

// urlOf returns the URL of the database postgres at the sockets in some folders.
func urlOf(folders ...string) string {
	return "postgres:///postgres?user=meridian&port=5432&host=" + url.QueryEscape(strings.Join(folders, ","))
}

func commandOf(t testing.TB, text, programs string, args ...string) []string {
	t.Helper()
	command := append([]string{"sh", "-c", prelude + text, programs}, args...)
	if os.Geteuid() == 0 { // PostgreSQL and PgBouncer refuse to run as root; 65534 is nobody
		command = append([]string{testneed.Program(t, "setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups"}, command...)
	}
	return command
}

// script is a running script. It prints its folder when it is ready, and again after each line of its input.
type script struct {
	cmd      *exec.Cmd
	input    io.WriteCloser
	output   *bufio.Reader
	problems strings.Builder
	dir      string
}

func start(command []string) (s *script, err error) {
	s = &script{cmd: exec.CommandContext(context.Background(), command[0], command[1:]...)} // #nosec G204 -- our script
	s.cmd.Dir, s.cmd.Stderr = "/", &s.problems
	if s.input, err = s.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := s.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	s.output = bufio.NewReader(output)
	if err := s.cmd.Start(); err != nil {
		return nil, err
	}
	return s, s.await()
}

// startFor starts a script that ends with a test.
func startFor(t testing.TB, command []string) *script {
	t.Helper()
	s, err := start(command)
	if err != nil {
		t.Fatalf("testdb: %v", err)
	}
	t.Cleanup(s.end)
	return s
}

func (s *script) await() error {
	line, err := s.output.ReadString('\n')
	if err != nil {
		s.end()
		return fmt.Errorf("%w: %s", err, s.problems.String())
	}
	s.dir = strings.TrimSpace(line)
	return nil
}

func (s *script) end() {
	_ = s.input.Close()
	_ = s.cmd.Wait() // its messages say more than its status
}
