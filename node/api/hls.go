package api

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/recording"
	"github.com/meridian-sfu/meridian/recording/storage"
)

// This file serves HLS to a CDN. All viewers have the same URLs and get the same answers. A CDN is one address, so the limit for an address does
// not apply: package recording limits the bytes, and maxHLSRequests those that are served at once.

const (
	hlsRoute = "/v1/hls/{project}/{id}/{secret}/{name}"

	maxHLSRequests = 4096
	hlsTimeout     = 30 * time.Second // also for sending the answer
)

// hlsReader is an optional part of Recordings.
type hlsReader interface {
	ReadHLS(ctx context.Context, from netip.Addr, id, secret, name string) (recording.HLSFile, error)
}

var _ hlsReader = recording.Scope{}

func (a *API) hlsFile(w http.ResponseWriter, r *http.Request) {
	defer a.hlsRequests.Add(-1)
	if a.hlsRequests.Add(1) > maxHLSRequests {
		refuseHLS(w, errors.New("this node serves too many requests for HLS at once"))
		return
	}
	in, _ := mesh.ParseProject(r.PathValue("project"))
	all, _ := recordingsOf(a.deps.Rooms, in)
	reader, ok := all.Recordings.(hlsReader)
	if !ok || in.String() != r.PathValue("project") {
		httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, "there is no such playlist or segment", hlsHint))
		return
	}
	f, err := reader.ReadHLS(r.Context(), ClientAddr(r, nil), r.PathValue("id"), r.PathValue("secret"), r.PathValue("name"))
	if err != nil {
		refuseHLS(w, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", storage.ContentType(r.PathValue("name")))
	h.Set("Cache-Control", f.CacheControl)
	h.Set("Timing-Allow-Origin", "*")
	if f.Warming {
		h.Set("X-Accel-Expires", "0") // Only nginx reads it. CDNs collapse requests by themselves.
	} else if f.Sliding {
		// nginx keeps an answer to the end of the second in which it expires, so for up to two. This makes it the present one.
		h.Set("X-Accel-Expires", "@"+strconv.FormatInt(time.Now().Unix(), 10))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(hlsTimeout)) // A test's recorder has none.
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.Data))
	f.Sent()
}

const hlsHint = "ListEgress has the URL of a recording's playlist"

// refuseHLS leaves the answer no-store. Players and CDNs repeat a request after 503, and not after 429.
func refuseHLS(w http.ResponseWriter, err error) {
	if refusal, ok := errors.AsType[*project.Refusal](err); ok {
		httpapi.JSONNoChallenge.Write(w, (*httpapi.Error)(refusal))
	} else if errors.Is(err, recording.ErrNotFound) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, err.Error(), hlsHint))
	} else {
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, err.Error(), "try again in a second"))
	}
}
