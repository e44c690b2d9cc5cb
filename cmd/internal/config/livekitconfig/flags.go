package livekitconfig

import (
	"slices"
	"strings"
)

// Flag is a flag of LiveKit's server. Each key with a single value has one, and some have a shorter one as well.
type Flag struct {
	Name  string // in lower case, with hyphens for underscores
	Usage string // empty for flags that are rarely used
	Bool  bool   // it needs no value

	variable string // the environment variable with the same effect, if any
	path     string // the key that it sets
}

// These two say how to read the other settings.
const (
	pathBody    = "(body)"
	pathLenient = "(lenient)"
)

const variablePrefix = "LIVEKIT_"

// flags has the short flags last, because they take precedence.
var flags = func() (list []Flag) {
	for _, k := range keys {
		if k.shape != tree {
			list = append(list, Flag{
				Name: strings.ReplaceAll(k.path, "_", "-"), Bool: k.shape == boolean, path: k.path,
				variable: variablePrefix + strings.ToUpper(strings.ReplaceAll(k.path, ".", "_")),
			})
		}
	}
	return append(list,
		Flag{Name: "config-body", path: pathBody, variable: "LIVEKIT_CONFIG", Usage: "the text of a livekit.yaml, in place of the file (or LIVEKIT_CONFIG)"},
		Flag{Name: "keys", path: "keys", variable: "LIVEKIT_KEYS", Usage: `API keys, as "key: secret" (or LIVEKIT_KEYS)`},
		Flag{Name: "key-file", path: "key_file", Usage: `file with one "key: secret" a line`},
		Flag{Name: "node-ip", path: "rtc.node_ip", variable: "NODE_IP", Usage: "address to which clients send media (or NODE_IP)"},
		Flag{Name: "udp-port", path: "rtc.udp_port", variable: "UDP_PORT", Usage: "port for media, unless a port range is set (or UDP_PORT)"},
		Flag{Name: "bind", path: "bind_addresses", Usage: "address of the HTTP port (default: all)"},
		Flag{Name: "dev", path: "development", Bool: true, Usage: "log more; without keys, take devkey: secret and bind to 127.0.0.1"},
		Flag{Name: "disable-strict-config", path: pathLenient, Bool: true},
		Flag{Name: "turn-cert", path: "turn.cert_file", variable: "LIVEKIT_TURN_CERT"},
		Flag{Name: "turn-key", path: "turn.key_file", variable: "LIVEKIT_TURN_KEY"},
		Flag{Name: "redis-host", path: "redis", variable: "REDIS_HOST"},
		Flag{Name: "redis-password", path: "redis", variable: "REDIS_PASSWORD"},
		Flag{Name: "redis.address", path: "redis", variable: "LIVEKIT_REDIS_ADDRESS"},
		Flag{Name: "redis.username", path: "redis", variable: "LIVEKIT_REDIS_USERNAME"},
		Flag{Name: "redis.password", path: "redis", variable: "LIVEKIT_REDIS_PASSWORD"},
		Flag{Name: "redis.db", path: "redis", variable: "LIVEKIT_REDIS_DB"},
	)
}()

// Flags returns the flags that Input.Flags may have, each once.
func Flags() (list []Flag) {
	for _, f := range slices.Backward(flags) {
		if !slices.ContainsFunc(list, func(o Flag) bool { return o.Name == f.Name }) {
			list = append(list, f)
		}
	}
	return list
}

// InEnvironment reports whether an environment describes an installation without a file: it has the whole configuration, or the API keys.
func InEnvironment(environ []string) bool {
	set := variables(environ)
	return set["LIVEKIT_CONFIG"]+set["LIVEKIT_KEYS"]+set["LIVEKIT_KEY_FILE"] != ""
}

// variables returns the variables that have a value. It leaves out those that Kubernetes sets for a service named livekit, such as LIVEKIT_PORT.
func variables(environ []string) map[string]string {
	set := map[string]string{}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if name != "" && value != "" && !strings.HasPrefix(value, "tcp://") && !strings.HasPrefix(value, "udp://") {
			set[name] = value
		}
	}
	return set
}
