package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestReload(t *testing.T) {
	const firstToken, secondToken = "the-first-admin-token", "the-second-admin-token"
	t.Setenv("MERIDIAN_ADMIN_TOKEN", "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	dir, url, secret := t.TempDir(), "http://"+l.Addr().String(), strings.Repeat("s", 32)
	file := filepath.Join(dir, "meridian.yaml")
	write := func(key, admin, more string) {
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `
node: {id: a, region: us-east, drain_deadline: 0s}
data_dir: %s/data
mesh: {listen: '%s', bootstrap: true, create_ca: true, profile: dev}
http: {listen: '%[2]s', admin_token: %s}
media: {udp_port: 0, tcp_port: 0, addresses: [127.0.0.1], include_loopback: true}
keys: {%s: %s}
%s`, dir, l.Addr(), admin, key, secret, more), 0o600))
	}
	accepts := func(key string) bool {
		jwt, _ := token.Mint(key, secret, token.Claims{Identity: "ada", Grant: token.Grant{RoomJoin: true, Room: "r"}}, time.Hour, time.Now())
		client := apiclient.Client{Base: url, Token: jwt}
		return client.Get(t.Context(), "/settings/regions", nil) == nil
	}
	write("old", firstToken, "")
	serve := newRootCommand()
	serve.SetArgs([]string{"serve", file})
	serve.SetErr(io.Discard)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- serve.ExecuteContext(ctx) }()
	defer func() { stop(); require.NoError(t, <-ended) }()
	require.Eventually(t, func() bool { return accepts("old") || len(ended) > 0 }, testneed.Patience, 20*time.Millisecond)

	for _, wrong := range []string{"log: {level: loud}", "limit: {}", "[", "webhooks: [{url: 'http://a.example'}, {url: 'http://a.example'}]"} {
		write("new", secondToken, wrong)
		_, err = run("reload", "--url", url, "--admin-token", firstToken)
		require.ErrorContains(t, err, "keeps its configuration", wrong)
		require.True(t, accepts("old") && !accepts("new"), wrong)
	}

	write("new", firstToken, "log: {level: warn, format: json}\nlimits: {joins_per_room: 5}")
	for _, applied := range []string{"a has applied: keys, limits.joins_per_room, log.level\n", ""} {
		text, err := run("reload", file)
		require.NoError(t, err)
		require.Equal(t, applied+"a needs a restart for: log.format\n", text)
	}
	require.True(t, accepts("new") && !accepts("old"))

	write("third", secondToken, "")
	_, err = run("reload", file)
	require.ErrorContains(t, err, "pass the former one")
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	require.Eventually(t, func() bool { return accepts("third") }, testneed.Patience, 20*time.Millisecond)
	text, err := run("reload", file)
	require.NoError(t, err)
	require.Contains(t, text, "no change")
	_, err = run("status", "--url", url, "--admin-token", firstToken)
	require.ErrorContains(t, err, "wrong")
}
