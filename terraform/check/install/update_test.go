package install

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	state       = "var/lib/meridian-update/state"
	environment = "/etc/meridian/environment"
)

// fleet is three machines without a secret store. A node is ready unless it is stopped, or its environment says BROKEN. That is also
// its warning.
type fleet struct {
	*testing.T
	machines []*machine
	confs    []map[string]string
	urls     []string
}

func newFleet(t *testing.T) *fleet {
	f, shared := &fleet{T: t}, t.TempDir()
	for range 3 {
		m := newMachine(t)
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if _, err := os.Stat(m.root + "/stopped"); err != nil {
				variables := m.read(t, environment)
				fmt.Fprintf(w, `{"ready":%t,"warnings":[%q],"rollout":%q}`, !strings.Contains(variables, "BROKEN"), variables, strings.TrimSpace(m.read(t, state)))
			}
		}))
		t.Cleanup(node.Close)
		m.write(t, m.bin, "unshare", "#!/bin/sh\nshift 5\nexec \"$@\"\n")
		m.write(t, m.bin, "sync", "#!/bin/sh\n")
		m.write(t, m.bin, "systemctl", `#!/bin/sh
echo "systemctl $*" >>"$CALLS"
case $1 in
stop) touch "$ROOT/stopped" && mkdir `+shared+`/down || echo "two nodes are down"; sleep 0.2 ;;
start) rm -rf `+shared+`/down "$ROOT/stopped" ;;
show) grep -q BROKEN "$ROOT`+environment+`" && echo 3 || echo 0 ;;
esac`)
		m.write(t, m.root, environment, "A=first")
		m.write(t, m.root, lib+"machine.sed", "")
		conf := refusing(t)
		conf["MANIFEST"], conf["LOCAL_URL"], conf["SECRET_FILES"], conf["STABLE_SECONDS"] = "/manifest", node.URL+"/", "environment", "0"
		out, err := m.install(t, conf)
		require.NoError(t, err, out)
		f.machines, f.confs, f.urls = append(f.machines, m), append(f.confs, conf), append(f.urls, node.URL+"/")
	}
	return f
}

// send gives machines a manifest, as modules/mesh/rollout.tf writes it.
func (f *fleet) send(revision, variables, keys string, to ...int) {
	for _, i := range to {
		var manifest bytes.Buffer
		z := gzip.NewWriter(&manifest)
		for path, text := range map[string]string{
			environment: variables, "/etc/meridian/keys.yaml": keys, lib + "install.conf": assignments(f.confs[i]),
			lib + "rollout.conf": assignments(map[string]string{"REVISION": revision, "NODES": strings.Join(f.urls, " "), "SELF": f.urls[i], "SUMS": "", "SPREAD_SECONDS": "0"}),
		} {
			fmt.Fprintf(z, "%s %s$\n", path, strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(text))
		}
		z.Close()
		f.machines[i].write(f.T, f.machines[i].root, "manifest", encoded(manifest.String()))
	}
}

// tick runs all timers at once, and returns the states.
func (f *fleet) tick() (states string) {
	var wg sync.WaitGroup
	for _, m := range f.machines {
		wg.Go(func() {
			out, _ := m.run(f.T, "update")
			assert.NotContains(f, out, "two nodes are down")
		})
	}
	wg.Wait()
	for _, m := range f.machines {
		states += m.read(f.T, state)
	}
	return states
}

func TestOverlappingAppliesRestartOneNodeAtATime(t *testing.T) {
	f, random := newFleet(t), rand.New(rand.NewPCG(1, 0))
	for i := range 6 {
		f.send(fmt.Sprint(i), fmt.Sprint("A=", i), "", random.Perm(3)[:1+random.IntN(3)]...)
		f.tick()
	}
	const text = "A='\\n \\c %s $ '  \n\n"
	f.send("last", text, "", 0, 1, 2)
	f.tick()
	f.tick()
	require.Equal(t, strings.Repeat("last done\n", 3), f.tick())
	require.Equal(t, text, f.machines[2].read(t, environment))
}

func TestNodeThatIsDownHoldsUpRestartsButNotKeys(t *testing.T) {
	f := newFleet(t)
	first := f.machines[0]
	f.machines[2].write(t, f.machines[2].root, "stopped", "")
	f.send("1", "A=first", "new: key", 0, 1)
	require.Equal(t, "1 done\n1 done\ninstalled\n", f.tick())
	require.Equal(t, "new: key", first.read(t, "etc/meridian/keys.yaml"))
	f.send("2", "A=2", "", 0, 1)
	require.Regexp(t, `^2 waiting.*\n2 waiting`, f.tick())
	require.NotContains(t, first.read(t, "../calls"), "stop")
	out, err := first.run(t, "update", "--now")
	require.NoError(t, err, out)
	require.Equal(t, "A=2", first.read(t, environment))
}

func TestFailedOrInterruptedUpdateIsUndoneOnce(t *testing.T) {
	f := newFleet(t)
	first := f.machines[0]
	f.send("1", "A=BROKEN", "", 0, 1, 2)
	f.tick()
	require.Regexp(t, `^1 failed.*\n1 waiting.*\n1 waiting`, f.tick())
	require.Equal(t, 2, strings.Count(first.read(t, "../calls"), "stop"))
	require.Equal(t, "A=first", first.read(t, environment))

	f.send("2", "A=2", "", 0)
	first.write(t, first.bin, "systemctl", first.read(t, "../bin/systemctl")+"\n[ $1 != daemon-reload ] || ! mkdir $ROOT/cut || { $0 start; kill -9 $PPID; }")
	require.Regexp(t, `^2 restarting`, f.tick())
	require.Regexp(t, `^2 failed`, f.tick())
	require.Equal(t, "A=first", first.read(t, environment))
}

func TestUpdateThatCutsOffTheDatabaseIsUndone(t *testing.T) {
	f := newFleet(t)
	f.confs[0]["READY_SECONDS"] = "2"
	f.send("1", "A='the calls database is not available'", "", 0)
	require.Regexp(t, `^1 failed`, f.tick())
	delete(f.confs[0], "READY_SECONDS")
	f.send("2", "A='the calls database is not available: the calls database is missing'", "", 0)
	require.Regexp(t, `^2 done`, f.tick())
}

// A busy node is unready or silent for moments. Only one that stays so may need the revision, and gets it out of turn.
func TestNodeSkipsItsTurnOnlyIfItStaysUnready(t *testing.T) {
	for fault, file := range map[string]string{"unready": environment, "silent": "stopped"} {
		t.Run(fault, func(t *testing.T) {
			f := newFleet(t)
			second := f.machines[1]
			f.send("1", "A=1", "", 1)
			fail := func(runs int) {
				second.write(t, second.root, file, "A=BROKEN")
				for range runs {
					require.Regexp(t, `^installed\n1 waiting`, f.tick())
				}
			}
			fail(3)
			require.NoError(t, os.RemoveAll(second.root+"/stopped"))
			second.write(t, second.root, environment, "A=first")
			require.Regexp(t, `^installed\n1 waiting`, f.tick())
			fail(3)
			require.Regexp(t, `^installed\n1 done`, f.tick())
		})
	}
}
