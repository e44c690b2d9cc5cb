package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStoredNameIsHarmlessInCSV(t *testing.T) {
	var u ProjectUsage
	require.NoError(t, json.Unmarshal([]byte(`{"usage":[{"project":"shop","name":"Café\u001b[2J\u009b\u0007"}]}`), &u))
	var out strings.Builder
	require.NoError(t, u.WriteCSV(&out))
	require.Contains(t, out.String(), `shop,Café\u001b[2J\u009b\u0007,`)
}
