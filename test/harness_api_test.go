package test

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// apiClient returns a client of the node's HTTP API. jwt may be empty.
func (n *testNode) apiClient(jwt string) apiclient.Client {
	return apiclient.Client{Base: n.http(), Token: jwt}
}

// ask sends a request with a token, and returns the status and the body of the response.
func (n *testNode) ask(t *testing.T, jwt, method, path, body string) (status int, text string) {
	t.Helper()
	res, err := n.apiClient(jwt).Do(context.Background(), method, path, body) // cleanups run after the test's context has ended
	require.NoError(t, err)
	return res.Status, string(res.Body)
}

// page returns the status and the body of a node's answer to anybody.
func (n *testNode) page(t *testing.T, path string) (int, string) {
	res, err := http.Get(n.http() + path)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res.StatusCode, string(body)
}
