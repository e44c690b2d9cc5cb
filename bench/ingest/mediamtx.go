package ingest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// The default ports of MediaMTX.
const mediaMTXRTMP, mediaMTXRTSP, mediaMTXWHEP, mediaMTXSRT, mediaMTXAPI = 1935, 8554, 8889, 8890, 9997

// mediaMTXConfig differs from the defaults in that it has no HLS, and lets everybody on the stage use the API. As a camera it passes on the
// encoder's sender reports, which it would otherwise replace by the times of arrival.
const mediaMTXConfig = `logLevel: error
api: true
hls: false
authInternalUsers:
  - user: any
    permissions: [{action: publish}, {action: read}, {action: api}]
paths:
  all_others:
    useAbsoluteTimestamp: %t
`

func (r *run) serveMediaMTX(host string) (*stage.Program, error) {
	config := filepath.Join(r.dir, "mediamtx-"+host+".yml")
	if err := os.WriteFile(config, fmt.Appendf(nil, mediaMTXConfig, host == people), 0o600); err != nil {
		return nil, err
	}
	return r.serve(host, stage.Server{Name: "mediamtx", Command: []string{r.MediaMTX, config}, Port: mediaMTXAPI, Ready: "/v3/paths/list"})
}

// mediaMTX is the peer.
type mediaMTX struct {
	api  apiclient.Client
	home netip.Addr
}

func (m mediaMTX) expect(_ context.Context, s Scene) (url, key string, err error) {
	if s.Protocol == "srt" {
		return fmt.Sprintf("srt://%s:%d?streamid=publish:", m.home, mediaMTXSRT), s.Name, nil
	}
	return fmt.Sprintf("rtmp://%s:%d/", m.home, mediaMTXRTMP), s.Name, nil
}

func (m mediaMTX) pull(ctx context.Context, s Scene, url string) error {
	return m.api.Call(ctx, http.MethodPost, "/v3/config/paths/add/"+s.Name, map[string]string{"source": url}, nil)
}

func (m mediaMTX) live(ctx context.Context, s Scene) error {
	var path struct{ Ready bool }
	if err := m.api.Get(ctx, "/v3/paths/get/"+s.Name, &path); err != nil || path.Ready {
		return err
	}
	return errors.New("its path is not ready")
}

func (m mediaMTX) watch(s Scene) (map[string]any, error) {
	return map[string]any{"do": "whep", "url": fmt.Sprintf("http://%s:%d/%s/whep", m.home, mediaMTXWHEP, s.Name)}, nil
}

func (mediaMTX) forget(context.Context, Scene) error { return nil }
