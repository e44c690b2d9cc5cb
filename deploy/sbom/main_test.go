package main

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The bill lists the program's modules and the page's packages, and is the same each time.
func TestBillOfMaterials(t *testing.T) {
	program := testneed.Meridian(t)
	var first, second bytes.Buffer
	require.NoError(t, write(&first, program, "../../web/package-lock.json"))
	require.NoError(t, write(&second, program, "../../web/package-lock.json"))
	require.Equal(t, first.String(), second.String())
	var doc document
	require.NoError(t, json.Unmarshal(first.Bytes(), &doc))
	names := map[string]component{}
	for _, c := range doc.Components {
		names[c.Name] = c
	}
	require.NotEmpty(t, names["github.com/pion/webrtc/v4"].Version)
	require.NotEmpty(t, names["livekit-client"].Hashes)
	require.NotContains(t, names, "vite", "only for development")
	require.NotContains(t, names, "github.com/stretchr/testify", "only for tests")
	require.Error(t, write(&first, "main.go", "../../web/package-lock.json"))
}
