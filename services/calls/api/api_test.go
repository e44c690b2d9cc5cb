package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/auth"
)

func TestDescriptionHasAllRoutes(t *testing.T) {
	var doc struct{ Paths map[string]map[string]any }
	require.NoError(t, yaml.Unmarshal(description, &doc))
	var described, served []string
	for path, item := range doc.Paths {
		for method := range item {
			if method != "parameters" {
				described = append(described, strings.ToUpper(method)+" "+path)
			}
		}
	}
	for _, r := range new(API).routes() {
		served = append(served, r.pattern)
	}
	require.ElementsMatch(t, served, described)
}

// A parameter that is described but not known would be reported as ignored.
func TestDescribedParametersAreKnown(t *testing.T) {
	type parameter struct {
		Name, In string
		Ref      string `yaml:"$ref"`
	}
	var doc struct {
		Paths      map[string]map[string]yaml.Node
		Components struct{ Parameters map[string]parameter }
	}
	require.NoError(t, yaml.Unmarshal(description, &doc))
	checked := 0
	for path, item := range doc.Paths {
		for method, node := range item {
			var operation struct{ Parameters []parameter }
			if method == "parameters" {
				continue
			}
			require.NoError(t, node.Decode(&operation))
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = doc.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")]
				}
				if p.In == "query" && p.Name != "user" {
					require.Contains(t, parameters[strings.ToUpper(method)+" "+path], p.Name, path)
					checked++
				}
			}
		}
	}
	require.NotZero(t, checked)
	for pattern := range parameters {
		require.True(t, slices.ContainsFunc(new(API).routes(), func(r route) bool { return r.pattern == pattern }), pattern)
	}
}

func TestProgramsFindTheServiceInTheAPI(t *testing.T) {
	service := new(calls.Service)
	require.Same(t, service, New(auth.Config{}, Deps{Calls: service}).Calls)
}
