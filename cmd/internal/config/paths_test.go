package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const loneNode = `
data_dir: data
mesh: {listen: "127.0.0.1:7946", bootstrap: true, issuer: issuer.pem}
`

func TestErrorsShowWhereARelativePathLeads(t *testing.T) {
	name := saved(t, "meridian.yaml", loneNode+"keys_file: keys.yaml\nnode: {id: a, region: us-east}\n"+
		"geo: {database: geo.mmdb}")
	t.Chdir(t.TempDir())
	dir, err := os.Getwd()
	require.NoError(t, err)
	c, err := Source{File: name}.Read()
	require.ErrorContains(t, err, filepath.Join(dir, "keys.yaml"))
	require.ErrorContains(t, errors.Join(CheckFiles(&c.File, &c.Node).Errs...), filepath.Join(dir, "geo.mmdb"))
}

func TestUnknownRegionOfALoneNodeIsAWarning(t *testing.T) {
	for region, warns := range map[string]bool{
		"us-esat": true, "us-east": false, "default": false, "us-esat, latitude: 40, longitude: -75": false,
	} {
		c, _ := Source{File: saved(t, "meridian.yaml", loneNode+"node: {id: a, region: "+region+"}")}.Read()
		warnings := strings.Join(CheckFiles(&c.File, &c.Node).Warnings, "\n")
		require.Equal(t, warns, strings.Contains(warnings, "node.latitude"), region)
		require.Equal(t, warns, strings.Contains(warnings, `did you mean "us-east"?`), region)
	}
}
