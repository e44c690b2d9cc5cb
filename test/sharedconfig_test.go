package test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

var sharedSecret = strings.Repeat("s", 32)

// sharing takes the text of a document for the name of an API key. A node cannot use its own name.
func sharing(cfg node.Config, doc sharedconfig.Document) node.Config {
	cfg.HTTP.AdminToken, cfg.Keys = testAdminToken, token.Keys{testKey: testSecret, string(doc.Text): sharedSecret}
	cfg.Shared = &node.SharedConfig{Key: sharedSecret, Document: doc, With: func(next sharedconfig.Document) (node.Config, error) {
		if string(next.Text) == string(cfg.ID) {
			return cfg, os.ErrInvalid
		}
		return sharing(cfg, next), nil
	}}
	return cfg
}

// Whichever node misses a change, and with whatever disk it returns, it never accepts a withdrawn key after a start, and all end up with the new one.
func TestSharedConfigurationNeverFailsOpen(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { inVirtualTime(t, func(t *testing.T) { missChanges(t, seed) }) })
	}
}

func missChanges(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	seal := func(version int, key string) sharedconfig.Document {
		doc, err := sharedconfig.Seal(sharedSecret, uint64(version), []byte(key))
		require.NoError(t, err)
		return doc
	}
	accepts := func(n *testNode, doc sharedconfig.Document) bool {
		jwt, _ := token.Mint(string(doc.Text), sharedSecret, token.Claims{Identity: "a", Grant: token.Grant{RoomJoin: true, Room: "r"}}, time.Hour, time.Now())
		status, _ := n.ask(t, jwt, "GET", "/settings/regions", "")
		return status == http.StatusOK
	}
	change := func(n *testNode, doc sharedconfig.Document) int {
		status, _ := n.ask(t, testAdminToken, "POST", "/v1/config", string(doc.Sealed))
		return status
	}
	docs, configs := []sharedconfig.Document{seal(1, "first")}, machines(t, "a", "b", "c")
	var nodes []*testNode
	for _, cfg := range configs {
		nodes = append(nodes, runReady(t, sharing(cfg, docs[0])))
	}
	for version := 2; version < 7; version++ {
		requireOneMesh(t, 3, nodes...)
		require.Eventually(t, func() bool { // Two followers may still lack their link, and a change skips who does not answer.
			return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.status(t).Redundancy.FailureTolerance == 0 })
		}, time.Minute, 100*time.Millisecond)
		i, next, old := random.IntN(3), seal(version, fmt.Sprint("key", version)), docs[random.IntN(len(docs))]
		others := slices.Delete(slices.Clone(nodes), i, i+1)
		require.Equal(t, http.StatusConflict, change(others[0], seal(version, string(configs[i].ID))))
		nodes[i].cut(t, others...)
		require.Eventually(t, func() bool { return change(others[0], next) == http.StatusOK }, time.Minute, time.Second)
		require.True(t, accepts(others[1], next) && !accepts(others[1], docs[len(docs)-1]))
		require.Equal(t, http.StatusConflict, change(others[1], seal(version, "rival")))
		restarts := random.IntN(3) > 0
		if restarts {
			nodes[i].stop()
			nodes[i] = runNode(t, sharing(configs[i], old))
			require.False(t, accepts(nodes[i], old))
		}
		nodes[i].mend(t, others...)
		for deadline := time.Now().Add(2 * time.Minute); !accepts(nodes[i], next); time.Sleep(200 * time.Millisecond) {
			require.False(t, restarts && accepts(nodes[i], old) || time.Now().After(deadline), "seed %d", seed)
		}
		stored, _ := os.ReadFile(filepath.Join(configs[i].DataDir, sharedconfig.FileName))
		require.Equal(t, next.Sealed, stored)
		docs = append(docs, next)
	}
}
