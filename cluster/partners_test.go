package cluster_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestPartners(t *testing.T) {
	ids := func(s string) (list []mesh.NodeID) {
		for id := range strings.SplitSeq(s, "") {
			list = append(list, mesh.NodeID(id))
		}
		return list
	}
	for nodes, want := range map[string]string{"": "", "c": "", "ac": "a", "abc": "ab", "ab": "ab", "abcdefghi": "degb"} {
		require.Equal(t, ids(want), cluster.Partners(ids(nodes), "c"), nodes)
	}
}
