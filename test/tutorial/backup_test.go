package tutorial

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testdb"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const nodeConfig = `
node: {id: %[1]s-1, region: %[1]s}
data_dir: /var/lib/meridian
keys: {%[4]s: %[5]s}
mesh: {listen: "%[2]s:7946", %[3]s}
http: {listen: "%[2]s:7880", url: "ws://%[2]s:7880", tls: {mode: plain}, admin_token: %[5]s}
`

func aboutPostgres(section string) bool { return strings.Contains(section, "PostgreSQL") }

// TestBackup follows backup.md, upgrade.md and database.md of docs/operations on a mesh of two nodes that has users, a
// recording and a revoked token. Between the sections it destroys what the next one has to bring back.
func TestBackup(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "curl", "tar", "setpriv", "runuser", "flock")
	r := open(t, "operations/backup.md", everySection)
	upgrade := open(t, "operations/upgrade.md", everySection)
	database := open(t, "operations/database.md", func(section string) bool { return !aboutPostgres(section) })
	m := startMesh(t)
	r.machines["laptop"] = m.laptop
	m.addUser("alice")
	m.record()
	m.revokeToken()
	recordings := m.eu.run("the files of the recording", checksums, "…\n…/timeline.jsonl\n…")
	whole := func() {
		t.Helper()
		m.hasUser("alice", true)
		m.listsRecording()
		m.refusesToken()
		m.eu.run("the files of the recording", checksums, recordings)
	}
	whole()

	const backUp, restore, onlyDatabase = "Making a backup", "Restoring a whole mesh", "Restoring only the calls database"
	r.follow(m.us.machine, backUp)
	r.follow(m.eu.machine, backUp)

	t.Log("the calls database goes back to the backup")
	m.addUser("bob")
	m.hasUser("bob", true)
	r.follow(m.eu.machine, onlyDatabase)
	m.hasUser("bob", false)
	whole()

	t.Log("the node with the database and the recording loses its disk")
	m.eu.loseDisk()
	r.follow(m.eu.machine, restore)
	m.together()
	whole()

	t.Log("everything is lost but the backups")
	m.eu.loseDisk()
	m.us.loseDisk()
	require.NoError(t, os.RemoveAll(filepath.Join(m.laptop.home, "mesh-ca")))
	r.follow(m.eu.machine, restore)
	r.followWith(m.us.machine, restore, "systemctl start", m.invite)
	m.together()
	whole()

	t.Log("the nodes are upgraded, and go back")
	old := map[*server]os.FileInfo{}
	for _, s := range []*server{m.us, m.eu} {
		old[s] = s.running()
		require.NoError(t, os.Symlink(testneed.Meridian(t), filepath.Join(s.home, "meridian")))
		upgrade.follow(s.machine, "Rolling upgrade")
		m.together()
		require.False(t, os.SameFile(old[s], s.running()), "the node runs the new program")
	}
	whole()
	for _, s := range []*server{m.us, m.eu} {
		upgrade.follow(s.machine, "Rollback")
		m.together()
		require.True(t, os.SameFile(old[s], s.running()), "the node runs the old program")
	}
	whole()

	t.Log("the calls database moves to the other node")
	m.addUser("carol")
	for _, s := range []*server{m.us, m.eu} {
		s.run("name the node", "echo 'calls: {database_node: us-east-1}' >>/etc/meridian/meridian.yaml", "")
	}
	r.follow(m.us.machine, onlyDatabase)
	m.together()
	m.eu.run("restart", "systemctl restart meridian", "")
	m.together()
	m.hasUser("carol", false)
	m.hasUser("alice", true)

	t.Log("the calls database is lost without a backup")
	m.us.run("the drain warns", "meridian drain --config /etc/meridian/meridian.yaml", "…\nwarning: us-east-1 has the only copy of the calls database …\n…")
	m.us.run("lose the database", "systemctl stop meridian; rm -r /var/lib/meridian/calls; systemctl start meridian", "")
	m.together()
	m.us.until("the node says so", `meridian status --url "$NODE_URL"`, "…\n…the calls database is missing…\n…")
	database.follow(m.us.machine, "Missing calls database")
	m.hasUser("alice", false)
}

func TestMoveToPostgres(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "curl", "setpriv", "flock")
	database := testdb.Postgres(t)
	m := startMesh(t)
	m.addUser("alice")
	m.eu.env = append(m.eu.env, "MERIDIAN_CALLS_DATABASE="+database)
	m.eu.run("a running node is refused", "meridian calls copy --config /etc/meridian/meridian.yaml 2>&1 || echo refused", "…a node is running…\nrefused")

	m.us.run("stop all other nodes", "systemctl stop meridian", "")
	open(t, "operations/database.md", aboutPostgres).follow(m.eu.machine, "Migrating from SQLite to PostgreSQL")

	db, err := store.Open(t.Context(), sqldb.Config{Postgres: database})
	require.NoError(t, err)
	defer db.Close()
	response, err := db.Do(t.Context(), &store.Request{Users: []string{"alice"}})
	require.NoError(t, err)
	require.Len(t, response.Users, 1)
}

const checksums = `cd /var/lib/meridian/recordings; find . -type f | sort | xargs sha256sum`

// mesh is a mesh of two servers. The first has the issuer, and the second has joined with a token.
type mesh struct {
	t      *testing.T
	began  time.Time
	laptop *machine
	eu, us *server
}

func startMesh(t *testing.T) *mesh {
	t.Helper()
	n := testhosts.New(t)
	m := &mesh{
		t:      t,
		began:  time.Now(),
		laptop: newMachine(t, n.Host("laptop", "eth0@lan 10.0.0.100/24")),
		eu:     newServer(t, n.Host("eu", "eth0@lan 10.0.0.1/24")),
		us:     newServer(t, n.Host("us", "eth0@lan 10.0.0.2/24")),
	}
	connect(t, m.laptop, m.eu.machine, m.us.machine)
	configure := func(s *server, region, admission string) {
		s.write(s.path("etc/meridian/meridian.yaml"), fmt.Sprintf(nodeConfig, region, s.host.Addr(), admission, testhosts.Key, testhosts.Secret))
		s.env = append(s.env, fmt.Sprintf("NODE_URL=ws://%s:7880", s.host.Addr()), "NODE_ID="+region+"-1", "MERIDIAN_ADMIN_TOKEN="+testhosts.Secret)
	}
	configure(m.eu, "eu-west", "bootstrap: true, issuer: /etc/meridian/issuer.pem")
	configure(m.us, "us-east", `seeds: ["10.0.0.1:7946"], join_token_file: /etc/meridian/join-token`)
	m.laptop.run("create the CA", "meridian ca init; meridian ca issuer; scp issuer.pem 10.0.0.1:", "…")
	m.eu.run("start", "install -g meridian -m 640 issuer.pem /etc/meridian; systemctl start meridian", "")
	m.eu.until("the first node is ready", "curl -fsS 10.0.0.1:7880/readyz", "…")
	m.invite()
	m.us.run("start", "systemctl start meridian", "")
	m.together()
	return m
}

// invite gives the second server a new join token.
func (m *mesh) invite() {
	m.t.Helper()
	m.laptop.run("create a join token", "meridian ca token --region us-east >join-token; scp join-token 10.0.0.2:", "")
	m.us.run("install the join token", "install -g meridian -m 640 join-token /etc/meridian", "")
}

// together waits until both nodes are ready, see each other, and have the same leader.
func (m *mesh) together() {
	m.t.Helper()
	m.eu.until("the nodes are in one mesh", `
		for node in 10.0.0.1:7880 10.0.0.2:7880; do
			curl -fsS $node/readyz >/dev/null
			meridian status --url $node | sed -nE 's/^Ownership: (leader [a-z-]+1),.*/\1/p; s/^([a-z-]+1) .* alive .*/\1/p'
		done | sort | uniq -c`, "2 eu-west-1\n2 leader …\n2 us-east-1")
}

// request returns a script that sends a request of a backend to the second node, and prints the answer and its status.
func (m *mesh) request(method, path, body string) string {
	m.t.Helper()
	return curl(m.token(token.Claims{Grant: token.Grant{RoomCreate: true, RoomAdmin: true, RoomRecord: true, Room: "standup"}}), method, path, body)
}

func curl(bearer, method, path, body string) string {
	return fmt.Sprintf(`curl -sS -w '\n%%{http_code}' -X %s 10.0.0.2:7880%s -H 'Authorization: Bearer %s' -H 'Content-Type: application/json' -d '%s'`, method, path, bearer, body)
}

// token returns an access token that was valid a minute before the mesh began.
func (m *mesh) token(claims token.Claims) string {
	m.t.Helper()
	text, err := token.Mint(testhosts.Key, testhosts.Secret, claims, 24*time.Hour, m.began.Add(-time.Minute))
	require.NoError(m.t, err)
	return text
}

func (m *mesh) addUser(id string) {
	m.t.Helper()
	m.laptop.until("add a user", m.request("PUT", "/v1/users/"+id, `{"name": "Someone"}`), "…\n200")
}

func (m *mesh) hasUser(id string, want bool) {
	m.t.Helper()
	answer := map[bool]string{true: `…"name":"Someone"…` + "\n…\n200", false: "…\n404"}[want]
	m.laptop.until("look for the user "+id, m.request("GET", "/v1/users/"+id+"/export", ""), answer)
}

// record records a microphone on the first node.
func (m *mesh) record() {
	m.t.Helper()
	speaker := m.laptop.start(fmt.Sprintf("meridian bench load --url ws://10.0.0.1:7880 --key %s --secret %s --room standup --media audio --subscribers 0 --duration 1h",
		testhosts.Key, testhosts.Secret))
	people := m.laptop.until("find the microphone", m.request("POST", "/twirp/livekit.RoomService/ListParticipants", `{"room": "standup"}`), "…TR_…\n200")
	track := regexp.MustCompile(`TR_\w+`).FindString(people)
	m.laptop.run("start a recording", m.request("POST", "/twirp/livekit.Egress/StartTrackEgress",
		`{"room_name": "standup", "track_id": "`+track+`", "file": {"filepath": "speech.webm"}}`), "…\n200")
	m.eu.until("wait for some sound", "find /var/lib/meridian/recordings -name 'TR_*' -size +4k", "…/TR_…")
	speaker.interrupt()
	m.listsRecording()
}

func (m *mesh) listsRecording() {
	m.t.Helper()
	m.laptop.until("list the recording", m.request("POST", "/twirp/livekit.Egress/ListEgress", "{}"), "…EGRESS_COMPLETE…\n200")
}

// join returns a script that uses a participant's access token.
func (m *mesh) join() string {
	m.t.Helper()
	return curl(m.token(token.Claims{Identity: "dave", Grant: token.Grant{RoomJoin: true, Room: "standup"}}), "POST", "/v1/edge", "{}")
}

func (m *mesh) revokeToken() {
	m.t.Helper()
	m.laptop.until("use the token", m.join(), "…\n201")
	m.laptop.until("revoke the token", m.request("POST", "/twirp/livekit.RoomService/RemoveParticipant",
		fmt.Sprintf(`{"room": "standup", "identity": "dave", "revoke_token_ts": %d}`, m.began.Unix())), "…\n200")
}

func (m *mesh) refusesToken() {
	m.t.Helper()
	m.laptop.until("use the revoked token", m.join(), "…revoked…\n401")
}
