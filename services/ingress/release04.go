package ingress

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file has what nodes of release 0.4 need until the store is upgraded. They keep ingresses in 128 shards.

// idAttempts is how many IDs a new ingress tries, because the shard of one may be full.
const idAttempts = 32

// told04 names the version of a shard that a node of release 0.4 waits for.
type told04 struct {
	Shard   int
	Version uint64
}

// shards04 returns the shards of some entries. It returns one zero value once the store is upgraded.
func (st *store) shards04(ids []string) []told04 {
	all := map[told04]bool{}
	for _, id := range ids {
		var shard told04
		if r, ok := st.records.Shard04(recordPrefix + id); ok {
			_ = json.Unmarshal([]byte(r.Data), &shard) // It has the version.
			shard.Shard, _ = strconv.Atoi(strings.TrimPrefix(r.Key, recordPrefix))
		}
		all[shard] = true
	}
	return slices.Collect(maps.Keys(all))
}
