package stored

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// This file uses the program of a release as an operator and an application would, and keeps what it has stored.

// writeRelease replaces the files in testdata by those that the program in MERIDIAN_BIN writes. It needs ffmpeg.
func writeRelease(t *testing.T) {
	p := program{t: t, name: os.Getenv("MERIDIAN_BIN"), dir: t.TempDir()}
	require.True(t, filepath.IsAbs(p.name), "MERIDIAN_BIN must be the absolute path of the release's program: scripts/promise sets it")
	var accepting atomic.Bool
	hooks := new(receiver)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serve(t, listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if accepting.Load() {
			hooks.ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusServiceUnavailable) // the events stay in the folder
		}
	}))
	a := answers{Receiver: listener.Addr().String()}

	p.run("ca", "init")
	p.run("ca", "issuer")
	joinToken := p.run("ca", "token", "--region", "eu-west")
	writeFile(t, filepath.Join(p.dir, "join-token"), joinToken)
	a.JoinToken, err = pki.ParseToken(string(joinToken))
	require.NoError(t, err)
	firstMesh := freeAddress(t)
	first := p.configure(firstNode, a.Receiver, fmt.Sprintf(`
data_dir: data
mesh: {listen: %s, bootstrap: true, issuer: issuer.pem}`, firstMesh))
	second := p.configure(secondNode, a.Receiver, fmt.Sprintf(`
data_dir: second
mesh: {listen: %s, seeds: [%s], join_token_file: join-token}
recording: {storage: {folder: encrypted, key: %q}}`, freeAddress(t), firstMesh, storageKey))
	stopFirst := p.serve(firstNode)
	first.awaitReady()
	fillLog(first)
	stopFirst()
	for _, name := range []string{firstNode, secondNode} { // only now, so that the events of thousands of rooms are not kept
		name = filepath.Join(p.dir, name+".yaml")
		writeFile(t, name, fmt.Appendf(readFile(t, name), "webhooks: [{url: 'http://%s'}]\n", a.Receiver))
	}

	stopFirst = p.serve(firstNode)
	first.awaitReady()
	a.Project = makeProject(first) // while this node is alone, so that it gets the database
	stopSecond := p.serve(secondNode)
	second.awaitReady()
	accepting.Store(true) // the journal begins with delivered events
	makeRoom(first)
	first.awaitDelivery()
	accepting.Store(false)
	hooks.forget()
	p.run("ca", "revoke", "--node", revokedNode, "--tell", firstMesh)

	p.record(first.as(a.Project.Valid), "sale")
	p.record(first, "standup")
	p.record(second, "board")
	stopSecond()
	makeCalls(first, a.Receiver)
	a.Accounts = makeAccounts(first)
	a.Links = makeLinks(first)
	a.Links.Playlist = p.recordHLS(first, "keynote")
	await(t, "a snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(p.dir, "data", "ownership", "snapshots", "*[0-9]", "meta.json")) // the pattern is valid
		return len(found) > 0
	})
	first.twirp("RoomService/CreateRoom", `{"name":"after-snapshot","empty_timeout":3600,"max_participants":2,"metadata":"only in the log"}`)
	for _, room := range first.status().Rooms {
		a.Epoch = max(a.Epoch, room.Epoch)
	}
	kept := t.TempDir()
	name, archive := pack(t, backupFile, p.backup(first))
	writeFile(t, filepath.Join(kept, name), archive)
	stopFirst()
	a.Stopped = time.Now().UTC()

	for _, name := range []string{"data", "encrypted"} {
		copyFiles(t, filepath.Join(p.dir, name), filepath.Join(kept, name), func(name string, content []byte) (string, []byte) { return pack(t, name, content) })
	}
	accepting.Store(true)
	p.serve(firstNode)
	a.Found = first.ask(hooks, a)
	for question, c := range storages(p.dir) {
		a.Found[question] = readRecording(t, c)
	}
	requireComplete(t, a)
	writeFile(t, filepath.Join(kept, answersFile), []byte(indent(t, a)))
	require.NoError(t, os.RemoveAll(lastRelease))
	require.NoError(t, os.CopyFS(lastRelease, os.DirFS(kept)))
}

// fillLog opens and closes rooms until Raft's log is long enough for a snapshot.
func fillLog(c client) {
	for i := range raft.DefaultConfig().SnapshotThreshold / 2 {
		c.twirp("RoomService/CreateRoom", fmt.Sprintf(`{"name":"%d"}`, i))
		c.twirp("RoomService/DeleteRoom", fmt.Sprintf(`{"room":"%d"}`, i))
	}
}

// makeRoom creates a room with settings and an agent, and revokes a participant's tokens for it.
func makeRoom(c client) {
	c.twirp("RoomService/CreateRoom", `{"name":"before-snapshot","empty_timeout":3600,"departure_timeout":77,"max_participants":12}`)
	c.twirp("RoomService/UpdateRoomMetadata", `{"room":"before-snapshot","metadata":"in the snapshot"}`)
	c.twirp("AgentDispatchService/CreateDispatch", `{"room":"before-snapshot","agent_name":"notes","metadata":"in English"}`)
	c.twirp("RoomService/RemoveParticipant", fmt.Sprintf(`{"room":"before-snapshot","identity":"mallory","revoke_token_ts":%d}`, time.Now().Unix()))
}

// record records a camera and a microphone for some seconds, and closes their room.
func (p program) record(c client, room string) {
	p.recordTo(c, room, `"file_outputs":[{"filepath":"{room_name}.mp4"}]`)
}

// recordHLS records a room as HLS for a CDN, and returns the path of its whole playlist.
func (p program) recordHLS(c client, room string) string {
	p.recordTo(c, room, `"segment_outputs":[{"protocol":2}]`)
	info := c.twirp("Egress/ListEgress", `{"room_name":"`+room+`"}`)["items"].([]any)[0].(map[string]any)
	return strings.TrimPrefix(info["segment_results"].([]any)[0].(map[string]any)["playlist_location"].(string), c.url)
}

func (p program) recordTo(c client, room, output string) {
	c.twirp("RoomService/CreateRoom", `{"name":"`+room+`"}`)
	stop := p.start("bench", "load", "--url", "ws"+strings.TrimPrefix(c.url, "http"), "--key", c.key.Key, "--secret", c.key.Secret, "--room", room,
		"--publishers", "1", "--subscribers", "0", "--media", "both", "--encodings", "1", "--rate", "100k", "--audio-rate", "24k", "--duration", "10m")
	await(p.t, "two sources", func() bool {
		return strings.Count(indent(p.t, c.twirp("RoomService/ListParticipants", `{"room":"`+room+`"}`)), `"TR_`) >= 2
	})
	id := c.twirp("Egress/StartRoomCompositeEgress", `{"room_name":"`+room+`","layout":"speaker",`+output+`,
		"advanced":{"width":160,"height":90,"framerate":10,"video_bitrate":50,"audio_bitrate":24}}`)["egress_id"]
	has := func(status string) func() bool {
		return func() bool {
			info := indent(p.t, c.twirp("Egress/ListEgress", `{"room_name":"`+room+`"}`))
			require.NotContains(p.t, info, "EGRESS_FAILED")
			return strings.Contains(info, status)
		}
	}
	await(p.t, "the start of the recording", has("EGRESS_ACTIVE"))
	time.Sleep(2 * time.Second) // the length of the recording
	c.twirp("Egress/StopEgress", fmt.Sprintf(`{"egress_id":%q}`, id))
	await(p.t, "the composed file", has("EGRESS_COMPLETE"))
	stop()
	c.twirp("RoomService/DeleteRoom", `{"room":"`+room+`"}`)
}

// backup returns a backup that is made over the network, and so has no private key.
func (p program) backup(c client) []byte {
	cmd := p.command([]string{"backup", "-", "--url", c.url})
	cmd.Env = append(os.Environ(), "MERIDIAN_ADMIN_TOKEN="+adminToken, "MERIDIAN_API_KEY="+apiKey, "MERIDIAN_API_SECRET="+apiSecret)
	archive, err := cmd.Output()
	require.Contains(p.t, []int{0, 4}, cmd.ProcessState.ExitCode(), err) // 4: the second node has stopped
	return archive
}

// makeCalls gives users settings, a device and a history.
func makeCalls(c client, receiver string) {
	c.backend("PUT /v1/users/alice", `{"name":"Alice","contacts":["bob","carol"],"blocked":["mallory"],"direct":true,"visible_to":"everyone","where":"settings"}`)
	c.backend("PUT /v1/users/bob", `{"name":"Bob","contacts":["alice"],"status":"away"}`)
	c.backend("PUT /v1/users/carol", `{"name":"Carol","direct":false,"visible_to":"nobody"}`)
	ring := func(from, body string) string {
		return fmt.Sprint("/v1/calls/", c.backend("POST /v1/calls?user="+from, body)["id"])
	}
	call := ring("alice", `{"to":["bob"],"video":true}`)
	c.backend("POST "+call+"/accept?user=bob", `{"device":"laptop"}`)
	c.backend("PUT "+call+"/quality?user=bob", `{"network":"wifi","loss":0.02,"jitter_ms":7,"delay_ms":80,"freezes":1}`)
	c.backend("POST "+call+"/leave?user=bob", "")
	c.backend("POST "+ring("carol", `{"to":["alice"]}`)+"/decline?user=alice", "")
	c.backend("POST "+ring("alice", `{"to":["bob","carol"]}`)+"/cancel?user=alice", "")
	c.backend("PUT /v1/devices/phone?user=alice", `{"service":"unifiedpush","endpoint":"http://`+receiver+`/push","where":"welcome",
		"keys":{"p256dh":"BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4","auth":"BTBZMqHH6r4Tts7J_aSIgg"}}`) // RFC 8291 §5
	await(c.t, "three calls in the database", func() bool { return c.backend("GET /v1/statistics", "")["calls"] == 3.0 })
}

// requireComplete checks that the answers show what was stored. A comparison with empty ones would prove nothing.
func requireComplete(t *testing.T, a answers) {
	recording := []string{timeline.FileName, `"ended"`, "video/VP8", "audio/opus", ".mp4"}
	for question, parts := range map[string][]string{
		"room before-snapshot": {"in the snapshot"},
		"room after-snapshot":  {"only in the log"},
		"agents":               {"in English"},
		"old token of alice":   {"success"},
		"old token of mallory": {"revoked"},
		"user alice":           {"mallory", "/push", "welcome", "declined", "cancelled"},
		"user bob":             {"away", "accepted"},
		"statistics":           {"wifi"},
		"egress":               {"EGRESS_COMPLETE"},
		"webhooks":             {"room_started", "track_published", "participant_left", "egress_ended", "room_finished"},
		"project":              {"Web shop", "500", "second"},
		"withdrawn key":        {"401"},
		"project's user":       {"Alice of the shop", "eve"},
		"project's egress":     {"sale", "EGRESS_COMPLETE"},
		"usage":                {"shop", "us-east"},
		"timeline":             {"standup", "samples", "events"},
		"accounts":             {"dora", "laptop", "erin", "invited_until"},
		"operators":            {"olga", "support"},
		"sign-ins":             {`"refresh of laptop": 200`, `"refresh of phone": 403`, `"token of phone": 403`, `"passkey": 201`},
		"invitation":           {"Erin"},
		"photo":                {"SHA-256"},
		"meeting link":         {"Planning", "bob"},
		"broadcast link":       {"Keynote", "waiting"},
		"ingresses":            {"stream_key", "studio", "whip"},
		"hls":                  {".m3u8", ".m4s"},
		"recording":            recording,
		"encrypted recording":  recording,
	} {
		for _, part := range parts {
			require.Contains(t, indent(t, a.Found[question]), part, question)
		}
	}
	require.NotZero(t, a.Epoch)
}

// pack leaves out the node's key and certificate, and compresses databases and the backup.
func pack(t *testing.T, name string, content []byte) (string, []byte) {
	if slices.Contains([]string{"node.key", "node.crt"}, name) {
		return "", nil
	}
	if filepath.Ext(name) != ".db" && name != backupFile {
		return name, content
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(content)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return name + ".gz", packed.Bytes()
}

// program is the release's program, with the folder in which it runs.
type program struct {
	t         *testing.T
	name, dir string
}

func (p program) command(args []string) *exec.Cmd {
	cmd := exec.Command(p.name, args...)
	cmd.Dir, cmd.Stderr = p.dir, p.t.Output()
	return cmd
}

func (p program) run(args ...string) []byte {
	out, err := p.command(args).Output()
	require.NoError(p.t, err, args)
	return out
}

// start starts the program, which runs until stop is called or the test ends.
func (p program) start(args ...string) (stop func()) {
	child, err := osprocess.Start(args[0], p.command(args), nil)
	require.NoError(p.t, err)
	stop = sync.OnceFunc(func() {
		if err := child.Stop(testneed.Patience); args[0] == "serve" { // an interrupted benchmark fails
			require.NoError(p.t, err)
		}
	})
	p.t.Cleanup(stop)
	return stop
}

// serve starts a node. It also stops if this process dies, which closes its input.
func (p program) serve(id string) (stop func()) { return p.start("serve", "--tethered", id+".yaml") }

// configure writes the configuration file of a node, which has the node's name.
func (p program) configure(id, receiver, more string) client {
	address := freeAddress(p.t)
	_, mediaPort, _ := strings.Cut(freeAddress(p.t), ":")
	writeFile(p.t, filepath.Join(p.dir, id+".yaml"), fmt.Appendf(nil, `
node: {id: %s, region: %s}
keys: {%s: %s}
http: {listen: %s, open_status: true, admin_token: `+adminToken+`, tls: {mode: plain}}
media: {udp_port: %s, tcp_port: 0, addresses: [127.0.0.1], include_loopback: true}
projects: {seal_key: `+sealKey+`}
auth: {passkeys: {url: "`+passkeysPage+`"}}
log: {level: warn}
audit: {file: %[1]s.audit}
calls: {push: {hosts: ["http://%[7]s"]}}%s
`, id, strings.TrimSuffix(id, "-1"), apiKey, apiSecret, address, mediaPort, receiver, more))
	return client{p.t, http.DefaultClient, "http://" + address, credential{apiKey, apiSecret}}
}

// freeAddress returns an address on loopback whose port is free for TCP and UDP.
func freeAddress(t *testing.T) string {
	for {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		udp, err := net.ListenPacket("udp", l.Addr().String())
		require.NoError(t, l.Close())
		if err == nil {
			require.NoError(t, udp.Close())
			return l.Addr().String()
		}
	}
}

// serve runs an HTTP server until the test ends.
func serve(t *testing.T, l net.Listener, h http.Handler) {
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(l) }() // fails only when it is closed
	t.Cleanup(func() { _ = server.Close() })
}
