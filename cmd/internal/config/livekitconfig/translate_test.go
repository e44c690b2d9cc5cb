package livekitconfig

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const withKeys = "keys: {app: hunter2}\n"

// input returns an installation on a machine with two networks. An argument that begins with -- is a flag, and any other a variable.
func input(file string, args ...string) Input {
	in := Input{
		File: []byte(file), Flags: map[string]string{}, DataDir: func(port int) string { return fmt.Sprint("data-", port) },
		Addresses: []Address{
			{"lo", loopback}, {"eth0", netip.MustParseAddr("fd00::5")}, {"eth0", netip.MustParseAddr("10.0.0.5")}, {"wg0", netip.MustParseAddr("10.8.0.1")},
		},
	}
	for _, arg := range args {
		if flag, ok := strings.CutPrefix(arg, "--"); ok {
			name, value, _ := strings.Cut(flag, "=")
			in.Flags[name] = value
		} else {
			in.Environ = append(in.Environ, arg)
		}
	}
	return in
}

// valueAt returns a key of the translation as text, or "" if it is not set.
func valueAt(t *testing.T, tr Translation, path string) string {
	t.Helper()
	var at any
	require.NoError(t, yaml.Unmarshal(tr.YAML, &at))
	for name := range strings.SplitSeq(path, ".") {
		section, _ := at.(map[string]any)
		if at = section[name]; at == nil {
			return ""
		}
	}
	return fmt.Sprint(at)
}

func TestTranslate(t *testing.T) {
	secretFile := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secretFile, []byte("shared\n"), 0o600))
	type want = map[string]string
	for name, c := range map[string]struct {
		in   Input
		want want
	}{
		"defaults": {input(withKeys), want{
			"http.listen": "0.0.0.0:7880", "http.url": "ws://10.0.0.5:7880", "http.metrics": "false", "mesh.listen": "127.0.0.1:7880", "data_dir": "data-7880",
			"media.udp_port": "50000", "media.tcp_port": "7881", "media.addresses": "", "turn.enabled": "", "rooms": "", "keys": "map[app:hunter2]",
		}},
		"the host of encoders":   {input(withKeys + "ingress: {rtmp_base_url: 'rtmp://live.example.org/x'}"), want{"ingress": "map[host:live.example.org]"}},
		"a range before a port":  {input(withKeys + "rtc: {udp_port: 7882, port_range_start: 50_100, port_range_end: 50200}"), want{"media.udp_port": "50100"}},
		"several ports":          {input(withKeys + "rtc: {udp_port: 7882-7892, tcp_port: 0}"), want{"media.udp_port": "7882", "media.tcp_port": "0"}},
		"one number for both":    {input(withKeys + "port: 443\nrtc: {udp_port: 443}"), want{"media.udp_port": "443", "mesh.listen": "127.0.0.1:7946"}},
		"a secret of digits":     {input("keys: {app: 01234567890123456789012345678901}"), want{"keys.app": "01234567890123456789012345678901"}},
		"an alias":               {input("keys: {&k app: hunter2}\nwebhook: {api_key: *k, urls: [http://a/h]}"), want{"webhooks": "[map[key:app url:http://a/h]]"}},
		"development":            {input("", "--dev=true"), want{"keys.devkey": "secret", "http.listen": "127.0.0.1:7880", "media.udp_port": "7882", "http.open_tokens": ""}},
		"development, bound":     {input("", "--dev=true", "--bind=0.0.0.0"), want{"http.listen": "0.0.0.0:7880", "log.level": "debug"}},
		"development, with keys": {input(withKeys + "development: true"), want{"keys": "map[app:hunter2]", "http.listen": "0.0.0.0:7880"}},
		"keys of a variable":     {input(withKeys, "LIVEKIT_KEYS=a: one\nb: two"), want{"keys": "map[a:one b:two]"}},
		"a key file":             {input(withKeys+"key_file: ~/$NAME.yaml", "HOME=/home/u", "NAME=keys"), want{"keys_file": filepath.Join("/home/u", "keys.yaml"), "keys": ""}},
		"a body before a file":   {input("port: 1\nregion: a", "LIVEKIT_CONFIG=port: 2\n"+withKeys), want{"http.listen": "0.0.0.0:2", "node.region": "default"}},
		"flag, variable, file": {
			input(withKeys+"port: 1\nrtc: {tcp_port: 1}", "LIVEKIT_PORT=2", "LIVEKIT_RTC_TCP_PORT=2", "--port=3", "LIVEKIT_ROOM_AUTO_CREATE=false", "UDP_PORT=4"),
			want{"http.listen": "0.0.0.0:3", "media.tcp_port": "2", "rooms.auto_create": "false", "media.udp_port": "4"},
		},
		"a service in Kubernetes": {input(withKeys, "LIVEKIT_PORT=tcp://10.0.0.9:80"), want{"http.listen": "0.0.0.0:7880"}},
		"an empty address":        {input(withKeys + `bind_addresses: [""]`), want{"http.listen": "0.0.0.0:7880"}},
		"several addresses":       {input(withKeys, "--bind=127.0.0.1,10.8.0.1"), want{"http.listen": "10.8.0.1:7880"}},
		"a node's address":        {input(withKeys, "NODE_IP=198.51.100.7"), want{"media.addresses": "[198.51.100.7]", "http.url": "ws://198.51.100.7:7880"}},
		"an external address": {
			input(withKeys + "rtc: {use_external_ip: true, node_ip: 198.51.100.7, stun_servers: [s:1]}"),
			want{"media.addresses": "", "media.stun_servers": "[s:1]", "turn.servers": "[map[urls:[stun:s:1]]]"},
		},
		"an internal one too": {
			input(withKeys + "rtc: {node_ip: 198.51.100.7, advertise_internal_ip: true, interfaces: {excludes: [wg0]}}"),
			want{"media.addresses": "[198.51.100.7 10.0.0.5 fd00::5]", "media.exclude": ""},
		},
		"includes": {input(withKeys + "rtc: {ips: {includes: [10.8.0.0/16]}}"), want{"media.addresses": "[10.8.0.1]"}},
		"excludes": {input(withKeys + "rtc: {ips: {excludes: [10.8.0.0/16]}, interfaces: {excludes: [docker0]}}"), want{"media.exclude": "[docker0 10.8.0.0/16]"}},
		"loopback behind a proxy": {
			input(withKeys + "bind_addresses: [127.0.0.1]\nrtc: {enable_loopback_candidate: true}"),
			want{"media.addresses": "[10.0.0.5 10.8.0.1 fd00::5 127.0.0.1]", "media.include_loopback": ""},
		},
		"a relay": {
			input(withKeys + "turn: {enabled: true, udp_port: 50000, domain: turn.test}"),
			want{"turn.enabled": "true", "turn.udp_port": "50000", "turn.host": "", "http.url": "ws://10.0.0.5:7880", "media.udp_port": "50001"},
		},
		"a relay behind a NAT": {
			input(withKeys+"turn: {enabled: true, udp_port: 3478}", "--bind=10.0.0.5", "NODE_IP=198.51.100.7"), want{"turn.host": "198.51.100.7:7880"},
		},
		"development in one network": {input("", "--dev=true", "--bind=10.8.0.1"), want{"media.addresses": "[10.8.0.1]"}},
		"a node's address of zeros":  {input(withKeys, "--node-ip=0.0.0.0"), want{"media.addresses": "", "http.url": "ws://10.0.0.5:7880"}},
		"STUN servers with a scheme": {input(withKeys + "rtc: {use_external_ip: true, stun_servers: ['stun:s:1', 'stun:2']}"), want{"media.stun_servers": "[s:1 stun:2]"}},
		"formats for repair":         {input(withKeys + "room: {enabled_codecs: [{mime: video/h264}, {mime: video/flexfec-03}]}"), want{"rooms.enabled_codecs": "[video/h264]"}},
		"a receiver twice":           {input(withKeys + "webhook: {api_key: app, urls: [http://a, http://a]}"), want{"webhooks": "[map[key:app url:http://a]]"}},
		"a relay at another address": {input(withKeys + "turn: {enabled: true, udp_port: 3478, bind_addresses: [10.8.0.1]}"), want{"turn": ""}},
		"other relays": {
			input(withKeys + "rtc: {turn_servers: [{host: a, port: 443, protocol: tls, secret_file: '" + secretFile + "', ttl: 60}, {host: b, port: 1, protocol: udp, username: u, credential: c}]}"),
			want{"turn.servers": "[map[secret:shared ttl:60s urls:[turns:a:443?transport=tcp]] map[credential:c urls:[turn:b:1?transport=udp] username:u]]"},
		},
		"rooms": {
			input(withKeys + `room: {auto_create: false, max_participants: 9, empty_timeout: 60, departure_timeout: 5, enable_remote_unmute: true, sync_streams: true,
  playout_delay: {enabled: true, min: 100, max: 2000}, enabled_codecs: [{mime: audio/opus}, {mime: video/VP8}, {mime: video/rtx}]}`),
			want{"rooms": "map[auto_create:false departure_timeout:5s empty_timeout:60s enabled_codecs:[audio/opus video/vp8] max_participants:9 " +
				"max_playout_delay:2000ms min_playout_delay:100ms remote_unmute:true sync_streams:true]"},
		},
		"a place": {
			input(withKeys + "region: Lab_1\nnode_selector: {regions: [{name: b, lat: 1, lon: 2}, {name: Lab_1, lat: 48.1, lon: 11.5}]}"),
			want{"node": "map[id:node-1 latitude:48.1 longitude:11.5 region:lab-1]"},
		},
		"the log": {input(withKeys + "logging: {level: warn, json: true}"), want{"log": "map[format:json level:warn]"}},
	} {
		t.Run(name, func(t *testing.T) {
			tr, err := Translate(c.in)
			require.NoError(t, err)
			for path, value := range c.want {
				require.Equal(t, value, valueAt(t, tr, path), path)
			}
		})
	}
}

func TestEverySettingHasANote(t *testing.T) {
	tr, err := Translate(input(withKeys+`
port: 7880
redis: {address: "redis:6379", password: hunter2}
prometheus: {port: 6789, username: u, password: hunter2}
rtc: {use_ice_lite: false, force_tcp: false, allow_tcp_fallback: false, congestion_control: {enabled: false}}
turn: {enabled: false, tls_port: 5349}
limit: {num_tracks: -1, max_metadata_size: 0, max_room_name_length: 256}
webhook: {filter_params: {include_events: []}}
novelty: 1
`, "--node-ip=10.0.0.5", "--disable-strict-config=true", "LIVEKIT_API_SECRET=hunter2"))
	require.NoError(t, err)
	got := map[Verdict][]string{}
	for _, n := range tr.Notes {
		got[n.Verdict] = append(got[n.Verdict], n.Settings...)
		require.Equal(t, n.Verdict == Taken, n.Why == "")
	}
	require.ElementsMatch(t, strings.Fields("port keys --node-ip turn.enabled limit.max_room_name_length"), got[Taken])
	require.ElementsMatch(t, strings.Fields("redis rtc.use_ice_lite rtc.force_tcp turn.tls_port limit.num_tracks webhook.filter_params LIVEKIT_API_SECRET"), got[Unneeded])
	require.ElementsMatch(t, strings.Fields("prometheus.port prometheus.username prometheus.password rtc.allow_tcp_fallback rtc.congestion_control "+
		"limit.max_metadata_size novelty"), got[Unhonoured])
	require.NotContains(t, fmt.Sprint(tr.Notes), "hunter2")
}

func TestWhatIsNotReadIsNotHonoured(t *testing.T) {
	tr, err := Translate(input("room: {auto_create: false}", "LIVEKIT_CONFIG="+withKeys, "LIVEKIT_ROOM_AUTOCREATE=false", "LIVEKIT_PROMETHEUS_PORT=1", "LIVEKIT_URL=ws://a"))
	require.NoError(t, err)
	var got []string
	for _, n := range tr.Notes {
		if n.Verdict == Unhonoured {
			got = append(got, n.Settings...)
		}
	}
	require.ElementsMatch(t, []string{"--config", "LIVEKIT_ROOM_AUTOCREATE", "LIVEKIT_PROMETHEUS_PORT"}, got)
}

func TestRestrictionsThatTheNodeLacksAreErrors(t *testing.T) {
	for path, text := range map[string]string{
		"rtc.force_tcp":                   "rtc: {force_tcp: true}",
		"webhook.filter_params":           "webhook: {filter_params: {exclude_events: [track_published]}}",
		"webhook.block_private_addresses": "webhook: {block_private_addresses: true}",
		"webhook.blocked_cidrs":           "webhook: {blocked_cidrs: [10.0.0.0/8]}",
		"limit.subscription_limit_video":  "limit: {subscription_limit_video: 1}",
		"limit.max_metadata_size":         "limit: {max_metadata_size: 1000}",
		"room.max_room_name_length":       "room: {max_room_name_length: 20}",
		"room.enabled_codecs":             "room: {enabled_codecs: []}",
		"enable_data_tracks":              "enable_data_tracks: false",
	} {
		_, err := Translate(input(withKeys + text))
		require.ErrorContains(t, err, path+": ")
		require.ErrorContains(t, err, "more open")
	}
}

func TestInvisibleCharacterInASecretIsNamed(t *testing.T) {
	for _, in := range []Input{input("keys: {app: 'hunter\u200b2'}"), input("", "LIVEKIT_KEYS=app: hunter\u200b2")} {
		_, err := Translate(in)
		require.ErrorContains(t, err, "line 1 has an invisible character, U+200B")
		require.NotContains(t, err.Error(), "hunter")
	}
}

func TestErrors(t *testing.T) {
	for want, in := range map[string]Input{
		`line 3: unknown key "room.auto_creat": did you mean "room.auto_create"?`: input(withKeys + "room:\n  auto_creat: false"),
		`room.auto_create: "never" is neither true nor false`:                     input(withKeys + "room: {auto_create: never}"),
		`LIVEKIT_PORT: "70000" is not a whole number`:                             input(withKeys, "LIVEKIT_PORT=70000"),
		`LIVEKIT_KEYS: write each key on a line of its own`:                       input("", "LIVEKIT_KEYS=app:hunter2"),
		`--keys: write each key on a line of its own`:                             input("", "--keys=a: hunter2, b: hunter2"),
		`LIVEKIT_KEYS: a key has no secret`:                                       input("", "--dev=true", "--bind=0.0.0.0", "LIVEKIT_KEYS=app: "),
		`keys: a key has no secret`:                                               input("development: true\nkeys: {app:hunter2}"),
		`rtc.turn_servers: unknown key "secret:…"`:                                input(withKeys + "rtc: {turn_servers: [{host: a, secret:hunter2}]}"),
		`unknown key "prometheus.password:…"`:                                     input(withKeys + "prometheus: {password:hunter2}"),
		`keys: there is no API key`:                                               input("port: 7880"),
		`--bind: "eth0" is not an IP address`:                                     input(withKeys, "--bind=eth0"),
		`rtc.udp_port: "9-1" is neither a port nor a range`:                       input(withKeys + "rtc: {udp_port: 9-1}"),
		`rtc.port_range_end: 1 is below`:                                          input(withKeys + "rtc: {port_range_start: 9, port_range_end: 1}"),
		`rtc.interfaces.includes: this machine has no such`:                       input(withKeys + "rtc: {interfaces: {includes: [en0]}}"),
		`rtc.ips.excludes: "10.8" is not a network`:                               input(withKeys + "rtc: {ips: {excludes: ['10.8']}}"),
		`webhook.urls: name the API key`:                                          input(withKeys + "webhook: {urls: [http://a]}"),
		`rtc.turn_servers: unknown key "secrets"`:                                 input(withKeys + "rtc: {turn_servers: [{host: a, secrets: hunter2}]}"),
		`room must have one 'key: value' a line, each key once`:                   input(withKeys + "room: {auto_create: false, auto_create: true}"),
		`LIVEKIT_CONFIG: `:                                                        input("", "LIVEKIT_CONFIG=keys: [hunter2"),
	} {
		_, err := Translate(in)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add(withKeys + "rtc: &r {udp_port: 1-2, ips: {includes: [10.0.0.0/8]}}\naudio: *r\nroom: {<<: {auto_create: no}}")
	f.Add("keys: &k {a: *k}\nrtc: &r {ips: *r}\naudio: &a [*a]")
	f.Fuzz(func(t *testing.T, file string) {
		if tr, err := Translate(input(strings.ReplaceAll(file, "secret_file", "secret"))); err == nil {
			require.Equal(t, "node-1", valueAt(t, tr, "node.id"))
		}
	})
}
