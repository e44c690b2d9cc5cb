package test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// installation is how somebody starts LiveKit's server, and what the application around it relies on.
type installation struct {
	args, env   []string
	key, secret string
	udpPorts    string   // for which the firewall is open
	webhooks    bool     // the application receives them at 127.0.0.1:3000
	behindNAT   bool     // clients reach the server only at the public address
	says        []string // in the log
}

// The program takes the place of LiveKit's server in public applications, whose files are in testdata, and in containers that have only flags
// and variables.
func TestInstallationsOfLiveKit(t *testing.T) {
	file := func(name string) []string { return []string{"--config", "testdata/installations/" + name + ".yaml"} }
	const short, redis = `level=ERROR msg="the secret of an API key is too short"`, `msg="settings not needed" settings=redis`
	for name, in := range map[string]installation{
		"Element Call":  {args: append([]string{"serve"}, file("element-call")...), key: "devkey", secret: "secret", udpPorts: "50100-50200", says: []string{short}},
		"La Suite Meet": {args: file("la-suite-meet"), key: "devkey", secret: "secret", udpPorts: "50000-60000", webhooks: true, says: []string{short, redis}},
		"Stoat":         {args: file("stoat"), key: "voice", secret: "a-secret-of-exactly-32-bytes-abc", udpPorts: "50000-60000", webhooks: true},
		"plugNmeet":     {args: file("plugnmeet"), key: "APIclassroom", secret: "the-secret-of-a-classroom-with-44-characters", udpPorts: "7882", webhooks: true},
		"WorkAdventure": {args: file("workadventure"), key: "devkey", secret: "98765432109876543210987654321098", udpPorts: "7882"},
		"flags":         {args: []string{"--dev", "--bind", "0.0.0.0", "--node-ip=" + publicAddress}, key: "devkey", secret: "secret", udpPorts: "7882", behindNAT: true},
		"variables": {
			args: []string{"serve"}, key: "app", secret: testSecret, udpPorts: "40000-40010", behindNAT: true,
			env: []string{"LIVEKIT_KEYS=app: " + testSecret, `LIVEKIT_CONFIG={prometheus_port: 6789, logging: {level: error},
				rtc: {use_external_ip: true, stun_servers: ["10.0.0.100:3478"], port_range_start: 40000, port_range_end: 40010}}`},
			says: []string{`level=WARN msg="settings not honoured" settings=prometheus_port`, `msg="settings taken" settings="LIVEKIT_CONFIG LIVEKIT_KEYS`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in.run(t)
		})
	}
}

// publicAddress is the address that the clients' machine translates to the server's, like a 1:1 NAT.
const publicAddress = "10.9.0.2"

func (in installation) run(t *testing.T) {
	n := testhosts.New(t)
	server, clients := n.Host("server", "eth0@lan 10.0.0.2/24"), n.Host("clients", "eth0@lan 10.0.0.100/24")
	server.NFT(fmt.Sprintf(`table inet firewall { chain in { type filter hook input priority 0; policy drop;
		iif lo accept; udp sport 3478 accept; tcp dport 7880 accept; udp dport %s accept; }; }`, in.udpPorts))
	if in.behindNAT {
		clients.IP("route add " + publicAddress + " via 10.0.0.2")
		clients.NFT(`table ip nat { chain out { type nat hook output priority -100; ip daddr ` + publicAddress + ` dnat to 10.0.0.2; };
			chain private { type filter hook output priority -150; ip daddr 10.0.0.2 udp sport != 3478 drop; }; }`)
		server.NFT(`table ip direct { chain out { type filter hook output priority 0; udp dport != 3478 ct state new oif eth0 drop; }; }`)
	}
	answerSTUN(t, clients)
	joined := receiveJoins(t, server, in.secret)

	var log lockedBuffer
	cmd := server.Meridian(t.Context(), in.args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append([]string{"MERIDIAN_DATA_DIR=" + t.TempDir(), "PATH=" + os.Getenv("PATH")}, in.env...), &log, &log
	child, err := osprocess.Start("the server", cmd, nil)
	require.NoError(t, err)
	t.Cleanup(func() {
		if <-child.Done(); t.Failed() {
			t.Log(log.String())
		}
	})

	admin, err := token.Mint(in.key, in.secret, token.Claims{Grant: token.Grant{RoomCreate: true}}, time.Hour, time.Now())
	require.NoError(t, err)
	client := http.Client{Transport: &http.Transport{DialContext: clients.Dial, DisableKeepAlives: true}}
	status := func(method, path, body string) int {
		res, _ := apiclient.Client{HTTP: &client, Base: "http://10.0.0.2:7880", Token: admin}.Do(t.Context(), method, path, body)
		return res.Status
	}
	require.Eventually(t, func() bool { return child.Exited() != nil || status("GET", "/", "") == http.StatusOK }, testneed.Patience, 50*time.Millisecond)
	require.Equal(t, http.StatusOK, status("POST", "/twirp/livekit.RoomService/CreateRoom", `{"name":"standup"}`), "as soon as the health check passes")
	require.Equal(t, http.StatusNotFound, status("GET", "/metrics", ""))

	out, err := clients.Meridian(t.Context(), "bench", "load", "--url", "ws://10.0.0.2:7880", "--key", in.key, "--secret", in.secret, "--room", "standup",
		"--publishers", "1", "--subscribers", "1", "--rate", "200k", "--warmup", "0s", "--duration", "0s", "--patience", testneed.Patience.String(), "--strict").CombinedOutput()
	require.NoError(t, err, "the subscriber gets no picture: %s", out)
	if in.webhooks {
		require.Eventually(t, func() bool { return joined.Load() >= 2 }, testneed.Patience, 50*time.Millisecond)
	}
	for _, line := range in.says {
		require.Contains(t, log.String(), line)
	}
	require.Equal(t, len(in.secret) < token.MinSecretLength, strings.Contains(log.String(), "too short"))
}

// answerSTUN runs a STUN server on a host, which sees every client at publicAddress.
func answerSTUN(t *testing.T, h *testhosts.Host) {
	var c net.PacketConn
	require.NoError(t, h.Do(func() (err error) { c, err = net.ListenPacket("udp4", ":3478"); return err }))
	t.Cleanup(func() { _ = c.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := c.ReadFrom(packet)
			if err != nil {
				return
			}
			if request := (&stun.Message{Raw: packet[:n]}); request.Decode() == nil {
				_, _ = c.WriteTo(stun.MustBuild(request, stun.BindingSuccess, &stun.XORMappedAddress{IP: net.ParseIP(publicAddress), Port: 9}).Raw, from)
			}
		}
	}()
}

// receiveJoins counts the webhooks of joins that arrive at a host with a valid signature.
func receiveJoins(t *testing.T, h *testhosts.Host, secret string) *atomic.Int32 {
	var l net.Listener
	require.NoError(t, h.Do(func() (err error) { l, err = net.Listen("tcp", "127.0.0.1:3000"); return err }))
	joined := new(atomic.Int32)
	server := &http.Server{ReadHeaderTimeout: testneed.Patience, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if e, err := verifiedEvent(r, secret); err == nil && e.Event == "participant_joined" {
			joined.Add(1)
		}
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return joined
}
