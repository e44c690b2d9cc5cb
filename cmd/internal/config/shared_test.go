package config

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
)

// Release 0.4 stored invisible characters, and left them out when it read the text.
func TestStoredSecretStaysWhatItWas(t *testing.T) {
	const secret = "a-secret-that-has-thirty-two-characters"
	text := []byte("keys:\n\u00a0\u00a0app: \"" + secret + "\u200b\"")
	_, err := ParseShared(text)
	require.ErrorContains(t, err, "line 2 has an invisible character", "in a new text")

	doc, err := sharedconfig.Seal("key", 1, text)
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"meridian.yaml": "node: {id: a, region: us-east}\ndata_dir: .\nhttp: {listen: '127.0.0.1:1'}\n" +
			"mesh: {listen: '127.0.0.1:1', bootstrap: true, shared_key_file: key}",
		"key":                 "\xff\xfek\x00e\x00y\x00",
		sharedconfig.FileName: string(doc.Sealed),
	} {
		require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	}
	c, err := Source{File: "meridian.yaml"}.Read()
	require.NoError(t, err)
	require.EqualValues(t, map[string]string{"app": secret}, c.Node.Keys)
}

func TestOwnKeysWinOverSharedOnes(t *testing.T) {
	const secret = "a-secret-that-has-thirty-two-characters"
	t.Chdir(t.TempDir())
	write := func(name, text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
	seal := func(text string) sharedconfig.Document {
		doc, err := sharedconfig.Seal("key", 1, []byte(text))
		require.NoError(t, err)
		return doc
	}
	read := func(own string) (Loaded, error) {
		write("meridian.yaml", "node: {id: a, region: us-east}\ndata_dir: .\nmesh: {listen: '127.0.0.1:1', bootstrap: true, shared_key_file: key}\nhttp: {listen: '127.0.0.1:1'}\n"+own)
		return Source{File: "meridian.yaml"}.Read()
	}
	write("key", "key\r\n")
	_, err := read("")
	require.ErrorIs(t, err, ErrNoSharedCopy)

	doc := seal("keys: {shared: " + secret + "}\nrooms: {remote_unmute: true, speakers: 7, sync_streams: true}\nwebhooks: [{url: 'https://a.example'}]")
	write(sharedconfig.FileName, string(doc.Sealed))
	write("keys.yaml", "own: "+secret)
	t.Setenv("MERIDIAN_ROOMS_SPEAKERS", "9")
	var c Loaded
	for _, keys := range []string{"keys: {own: " + secret + "}", "keys_file: keys.yaml"} {
		c, err = read(keys + "\nrooms: {remote_unmute: false}\nwebhooks: []")
		require.NoError(t, err)
		require.EqualValues(t, map[string]string{"own": secret}, c.Node.Keys)
		require.True(t, c.Node.Rooms.SyncStreams)
		require.Equal(t, []string{"keys", "rooms.speakers", "rooms.remote_unmute", "webhooks"}, c.Node.Shared.Overridden)
	}

	write("meridian.yaml", "[half an edit")
	_, err = c.Node.Shared.With(doc)
	require.NoError(t, err)
	for text, cause := range map[string]string{"node: {id: b}": "belongs to one machine", "log: {level: loud}": "log.level", "limit: {}": "limits"} {
		_, err = c.Node.Shared.With(seal(text))
		require.ErrorContains(t, err, cause)
	}
}
