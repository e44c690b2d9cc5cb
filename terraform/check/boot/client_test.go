//go:build linux

package boot

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// This file is the operator and the clients, who reach the mesh from the emulated internet.

const (
	programVariable = "MERIDIAN_BIN"
	apiKey          = "app"
)

func (w *way) pack(program string) []byte {
	archive, err := exec.Command("tar", "-c", "-I", "gzip -1", "--transform=s,.*,meridian-linux/meridian,", "-C", filepath.Dir(program), filepath.Base(program)).Output()
	require.NoError(w, err)
	return archive
}

// localRelease returns the variable binary for an archive on this machine.
func (w *way) localRelease(program string) map[string]any {
	local := map[string]string{"file": filepath.Join(w.TempDir(), "meridian.tar.gz")}
	require.NoError(w, os.WriteFile(local["file"], w.pack(program), 0o600))
	return map[string]any{"amd64": local, "arm64": local}
}

// lastRelease offers that program for download, and returns the variable binary.
func (w *way) lastRelease() map[string]any {
	archive := w.pack(os.Getenv("MERIDIAN_RELEASE_BIN"))
	w.cloud.Serve("downloads.example.net", http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { rw.Write(archive) }))
	// Containers have the processor of the host, whichever the plan names.
	download := map[string]string{"url": "https://downloads.example.net/meridian.tar.gz?X-Amz-Expires=600&X-Amz-Signature=0a1b", "sha256": fmt.Sprintf("%x", sha256.Sum256(archive))}
	return map[string]any{"amd64": download, "arm64": download}
}

func (w *way) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{
		"SSL_CERT_FILE=" + w.cloud.RootsFile, "CURL_CA_BUNDLE=" + w.cloud.RootsFile,
		"MERIDIAN_API_KEY=" + apiKey, "MERIDIAN_API_SECRET=" + w.apiSecret, "MERIDIAN_ADMIN_TOKEN=" + w.adminToken,
	}
	return cmd
}

func (w *way) try(program string, args ...string) (string, error) {
	cmd := w.command(w.Context(), program, args...)
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s%s", filepath.Base(program), args[0], err, out, &problems)
	}
	return strings.TrimSpace(string(out)), nil
}

func (w *way) meridian(args ...string) string {
	w.Helper()
	out, err := w.try(os.Getenv(programVariable), args...)
	require.NoError(w, err)
	return out
}

// decode runs the program with --json.
func (w *way) decode(result any, args ...string) {
	w.Helper()
	require.NoError(w, json.Unmarshal([]byte(w.meridian(append(args, "--json")...)), result))
}

// await waits until a check passes.
func (w *way) await(check func() error) {
	w.Helper()
	for deadline := time.Now().Add(testneed.Patience); ; time.Sleep(time.Second) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(deadline) {
			w.Fatal(err)
		}
	}
}

// url returns the URL for the clients of a node. That of an edge is in the zone that the nodes serve.
func (w *way) url(id string) string {
	if n, ok := w.planned[id]; ok {
		return n.URL
	}
	return strings.Replace(w.entry, "://", "://"+id+".", 1)
}

func https(url string) string { return strings.Replace(url, "wss://", "https://", 1) }

func (w *way) awaitReady(url string) {
	w.Helper()
	w.await(func() error {
		_, err := w.try("curl", "-fsS", "--max-time", "30", https(url)+"/readyz")
		return err
	})
}

// status is a part of the output of 'meridian status --json'.
type status struct {
	Ownership struct {
		Leader string
		Voters []string
	}
	Nodes []struct{ ID, State string }
	Links []struct {
		Received uint64 `json:"video_bytes_received"`
	}
	Rooms []struct {
		Name         string
		Participants []struct{ Node, State string }
	}
}

func (s status) state(id string) string {
	for _, n := range s.Nodes {
		if n.ID == id {
			return n.State
		}
	}
	return ""
}

// awaitStatus waits until the view of a node is good, and returns it.
func (w *way) awaitStatus(id, what string, good func(status) bool) (s status) {
	w.Helper()
	w.await(func() error {
		out, err := w.try(os.Getenv(programVariable), "status", "--json", "--url", https(w.url(id)))
		if err != nil {
			return err
		}
		s = status{}
		require.NoError(w, json.Unmarshal([]byte(out), &s))
		if !good(s) {
			return fmt.Errorf("%s does not see %s: %+v", id, what, s)
		}
		return nil
	})
	return s
}

// awaitMesh waits until all nodes are ready, see each other alive, and vote.
func (w *way) awaitMesh() {
	w.Helper()
	for _, m := range w.nodes {
		w.awaitReady(w.url(m.Name))
		w.awaitStatus(m.Name, "one mesh", func(s status) bool {
			for _, other := range w.nodes {
				if s.state(other.Name) != "alive" || !slices.Contains(s.Ownership.Voters, other.Name) {
					return false
				}
			}
			return s.Ownership.Leader != ""
		})
	}
}

// call has a publisher on one node, and a subscriber on that and on each other. Video must cross the mesh to the others.
func (w *way) call(publisher string, others ...string) {
	w.Helper()
	total := func(s status) (bytes uint64) {
		for _, l := range s.Links {
			bytes += l.Received
		}
		return bytes
	}
	urls, before := []string{w.url(publisher)}, map[string]uint64{}
	for _, id := range others {
		urls = append(urls, w.url(id))
		before[id] = total(w.awaitStatus(id, "its links", func(status) bool { return true }))
	}
	w.callAt(urls...)
	for _, id := range others {
		w.awaitStatus(id, "video from another node", func(s status) bool { return total(s) > before[id] })
	}
}

func (w *way) callAt(urls ...string) {
	w.Helper()
	var result struct {
		Connected int    `json:"subscribers_connected"`
		Packets   uint64 `json:"forwarded_packets"`
		NoFrame   int    `json:"no_frame"`
	}
	// With no duration, the call ends when each subscriber has a whole keyframe.
	w.decode(&result, "bench", "load", "--url", strings.Join(urls, ","), "--subscribers", fmt.Sprint(len(urls)), "--media", "both", "--rate", "500k",
		"--warmup", "0s", "--duration", "0s", "--patience", testneed.Patience.String(), "--strict")
	require.Equal(w, len(urls), result.Connected)
	require.Zero(w, result.NoFrame)
	require.NotZero(w, result.Packets)
	w.Logf("%d packets received at %s", result.Packets, strings.Join(urls, ", "))
}

// stayIn keeps a publisher in a room at a node.
func (w *way) stayIn(room, id string) (hangUp func()) {
	w.Helper()
	ctx, cancel := context.WithCancel(w.Context())
	cmd := w.command(ctx, os.Getenv(programVariable), "bench", "load", "--url", w.url(id), "--room", room, "--subscribers", "0", "--media", "audio",
		"--duration", "1h", "--patience", testneed.Patience.String())
	w.Cleanup(cancel)
	require.NoError(w, cmd.Start())
	w.awaitStatus(id, "the publisher", func(s status) bool {
		for _, r := range s.Rooms {
			if r.Name == room && len(r.Participants) == 1 && r.Participants[0].Node == id && r.Participants[0].State == "active" {
				return true
			}
		}
		return false
	})
	return func() {
		cancel()
		cmd.Wait()
	}
}
