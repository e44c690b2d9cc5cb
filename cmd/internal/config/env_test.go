package config

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Every key has its own variable, which can be set from text, whatever the key's type.
func TestEveryKeyHasAVariable(t *testing.T) {
	names := map[string]string{}
	EachKey(reflect.ValueOf(&File{}).Elem(), "", func(path string, v reflect.Value) {
		name := EnvName(path)
		require.Emptyf(t, names[name], "%s and %s share %s", path, names[name], name)
		names[name] = path
		text := "1"
		switch {
		case v.Kind() == reflect.Map:
			text = "a=1"
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
			text = "[{}]"
		case v.Type() == reflect.TypeFor[*Duration](), v.Type() == reflect.TypeFor[Duration]():
			text = "1s"
		}
		var f File
		require.NoErrorf(t, f.Override([]string{name + "=" + text}), name)
		require.NotEqualf(t, File{}, f, "%s changes nothing", name)
	})
}

func TestOverride(t *testing.T) {
	f, err := Parse([]byte("mesh:\n  lanes: 4\n  seeds: [a:1]\nnode:\n  zone: a\n"))
	require.NoError(t, err)
	require.NoError(t, f.Override([]string{
		"MERIDIAN_MESH_SEEDS=b:1, c:2", "MERIDIAN_MESH_DIRECT=false", "MERIDIAN_MESH_LINGER=5s", "MERIDIAN_NODE_LATITUDE=1.5",
		"MERIDIAN_KEYS=app=abc=,other=def", "MERIDIAN_NODE_ZONE=", "PATH=/bin", "MERIDIAN_MESH_JOIN_TOKEN_FILE=/run/token",
	}))
	require.Equal(t, []string{"b:1", "c:2"}, f.Mesh.Seeds)
	require.Equal(t, 4, *f.Mesh.Lanes)
	require.False(t, *f.Mesh.Direct)
	require.Equal(t, 5*time.Second, time.Duration(*f.Mesh.Linger))
	require.InDelta(t, 1.5, *f.Node.Latitude, 0)
	require.Equal(t, map[string]string{"app": "abc=", "other": "def"}, f.Keys)
	require.Equal(t, "a", f.Node.Zone, "an empty variable counts as unset")
	require.Equal(t, "/run/token", f.Mesh.JoinToken)

	for variable, want := range map[string]string{
		"MERIDIAN_MESH_LANES=many": `"many" is not a whole number`, "MERIDIAN_MESH_DIRECT=perhaps": "neither true nor false",
		"MERIDIAN_MESH_LINGER=5": "to be a duration", "MERIDIAN_KEYS=secret": "key=value", "MERIDIAN_WEBHOOKS=https://app.example.org": "[{…}, {…}]", "MERIDIAN_NODE_LATITUDE=north": "is not a valid float64",
	} {
		err := f.Override([]string{variable})
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "MERIDIAN_")
	}
}

func TestStrayVariables(t *testing.T) {
	got := StrayVariables([]string{
		"MERIDIAN_MESH_SEDES=a:1", "MERIDIAN_MESH_SEEDS=a:1", "MERIDIAN_BIN=x", "MERIDIAN_HTTP_SERVICE_HOST=10.0.0.1",
		"MERIDIAN_MESH_PORT_7946_UDP_ADDR=10.0.0.1", "HOME=/",
	})
	require.Equal(t, []string{`MERIDIAN_MESH_SEDES (environment variable) matches no key: did you mean MERIDIAN_MESH_SEEDS?`}, got)
	require.Equal(t, []string{"A=b"}, WithoutOverrides([]string{"MERIDIAN_MESH_LISTEN=x", "A=b"}))
}
