//go:build linux

package boot

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
)

func trusting(t *testing.T, cloud *machines.Cloud) *tls.Config {
	roots := x509.NewCertPool()
	text, _ := os.ReadFile(cloud.RootsFile)
	require.True(t, roots.AppendCertsFromPEM(text))
	return &tls.Config{RootCAs: roots}
}

// browsers is a running call. check requires that all see and hear each other, and returns the URLs of their nodes.
type browsers struct {
	check  func() string
	hangUp func()
}

// meetInBrowsers opens each link in a region.
func meetInBrowsers(t *testing.T, cloud *machines.Cloud, links []string, regions ...string) *browsers {
	conn, err := tls.Dial("tcp", domain+":443", trusting(t, cloud))
	require.NoError(t, err)
	defer conn.Close()
	issuer := sha256.Sum256(conn.ConnectionState().PeerCertificates[1].RawSubjectPublicKeyInfo)
	args := []string{"../../../web/e2e/meet.mjs", base64.StdEncoding.EncodeToString(issuer[:])}
	for i, region := range regions {
		args = append(args, strings.Replace(links[i], "#", "?video=360&region="+region+"#", 1))
	}
	cmd := exec.Command("node", args...)
	cmd.Stderr = t.Output()
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(out)
	b := &browsers{hangUp: sync.OnceFunc(func() { in.Close(); cmd.Wait() }), check: func() string {
		io.WriteString(in, "\n")
		require.True(t, lines.Scan(), "the call between the browsers has failed")
		return lines.Text()
	}}
	t.Cleanup(b.hangUp)
	urls := b.check()
	for _, region := range regions {
		require.Contains(t, urls, "wss://"+region)
	}
	return b
}
