package deploy

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTerraformTakesEverySection(t *testing.T) {
	config, err := os.ReadFile("meridian.yaml")
	require.NoError(t, err)
	variables, err := os.ReadFile("../terraform/modules/mesh/variables.tf")
	require.NoError(t, err)
	allowed := string(regexp.MustCompile(`keys\(var.settings\) : contains\(.*`).Find(variables))
	sections := regexp.MustCompile(`(?m)^([a-z_]+): *(\[\])? *(#.*)?$`).FindAllStringSubmatch(string(config), -1)
	require.NotEmpty(t, sections)
	for _, section := range sections {
		require.Contains(t, allowed, `"`+section[1]+`"`)
	}
}
