package main

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/reference"
)

func TestReferenceGrants(t *testing.T) {
	comments := sourceOf(t, "tenant/token").Comments("wire", "json")
	var claims, own, grants [][]string
	for _, name := range slices.Sorted(maps.Keys(comments)) {
		assert.NotEmpty(t, comments[name], "%s has no description: write a comment above its field in tenant/token", name)
		row := []string{reference.Code(name), comments[name]}
		if strings.HasPrefix(name, "meridian") {
			own = append(own, row)
		} else if !strings.HasPrefix(name, "video.") {
			claims = append(claims, row)
		}
	}
	for field := range reflect.TypeFor[token.Grant]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		meaning, initial, stated := strings.Cut(comments["video."+name], " Default: ")
		assert.NotEmpty(t, meaning, "the grant %s has no description", field.Name)
		kind, _ := kindOfKey(t, name, field.Type)
		if !stated && kind == "boolean" {
			initial = "`false`"
		}
		grants = append(grants, []string{reference.Code(name), kind, strings.TrimSuffix(initial, "."), meaning})
	}
	page := referencePage(t, "grants")
	page.Fill("grants", reference.Table([]string{"Grant", "Type", "Default", "Meaning"}, grants))
	page.Fill("claims", reference.Table([]string{"Claim", "Meaning"}, claims))
	page.Fill("claims of nodes", reference.Table([]string{"Claim", "Meaning"}, own))
	require.NoError(t, page.Check())
}
