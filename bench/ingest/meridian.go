package ingest

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// server is a contestant's way to take and show the stream of a scene, one at a time.
type server interface {
	// expect returns where an encoder sends: the URL followed by the key.
	expect(context.Context, Scene) (url, key string, err error)
	pull(ctx context.Context, s Scene, url string) error
	// live returns why the stream cannot be watched now.
	live(context.Context, Scene) error
	// watch returns the command for the browser.
	watch(Scene) (map[string]any, error)
	forget(context.Context, Scene) error
}

// meridian is a mesh whose nodes have the ports of 'meridian dev'.
type meridian struct {
	key, secret string
	api         apiclient.Client
	home, edge  netip.Addr
	port        int
	current     ingressInfo
}

type ingressInfo struct {
	ID    string `json:"ingress_id"`
	Key   string `json:"stream_key"`
	State struct{ Status, Error string }
}

func (m *meridian) call(ctx context.Context, method string, request map[string]any, into any) (err error) {
	if m.api.Token, err = token.Mint(m.key, m.secret, token.Claims{Grant: token.Grant{IngressAdmin: true}}, time.Minute, time.Now()); err != nil {
		return err
	}
	return m.api.Twirp(ctx, "Ingress/"+method, request, into)
}

func (m *meridian) create(ctx context.Context, s Scene, input, url string) error {
	request := map[string]any{"input_type": input, "url": url, "room_name": s.Name, "participant_identity": "encoder"}
	if s.Layers {
		request["video"] = map[string]any{"preset": "H264_720P_30FPS_3_LAYERS"}
	}
	return m.call(ctx, "CreateIngress", request, &m.current)
}

func (m *meridian) expect(ctx context.Context, s Scene) (url, key string, err error) {
	err = m.create(ctx, s, "RTMP_INPUT", "")
	if s.Protocol == "srt" {
		return fmt.Sprintf("srt://%s:%d?streamid=", m.home, m.port+5), m.current.Key, err
	}
	return fmt.Sprintf("rtmp://%s:%d/live/", m.home, m.port+4), m.current.Key, err
}

func (m *meridian) pull(ctx context.Context, s Scene, url string) error {
	return m.create(ctx, s, "URL_INPUT", url)
}

func (m *meridian) live(ctx context.Context, _ Scene) error {
	var list struct{ Items []ingressInfo }
	if err := m.call(ctx, "ListIngress", map[string]any{"ingress_id": m.current.ID}, &list); err != nil {
		return err
	}
	if len(list.Items) != 1 || list.Items[0].State.Status != "ENDPOINT_PUBLISHING" {
		var state any = "not listed"
		if len(list.Items) > 0 {
			state = list.Items[0].State
		}
		return fmt.Errorf("the ingress is %v", state)
	}
	return nil
}

func (m *meridian) watch(s Scene) (map[string]any, error) {
	jwt, err := stage.Token(m.key, m.secret, s.Name, "viewer", false, true)
	return map[string]any{"do": "join", "url": fmt.Sprintf("ws://%s:%d", m.edge, m.port), "token": jwt}, err
}

func (m *meridian) forget(ctx context.Context, _ Scene) error {
	return m.call(ctx, "DeleteIngress", map[string]any{"ingress_id": m.current.ID}, &ingressInfo{})
}
