package api

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// ingressRooms is an optional part of Rooms: without it, the methods for ingresses are unimplemented.
type ingressRooms interface {
	Ingresses() Ingresses
}

// Ingresses has the methods of an ingress.Service that requests use.
type Ingresses interface {
	Create(context.Context, mesh.Project, *livekit.CreateIngressRequest) (*livekit.IngressInfo, error)
	Update(context.Context, mesh.Project, *livekit.UpdateIngressRequest) (*livekit.IngressInfo, error)
	Delete(context.Context, mesh.Project, *livekit.DeleteIngressRequest) (*livekit.IngressInfo, error)
	List(context.Context, mesh.Project, *livekit.ListIngressRequest) (*livekit.ListIngressResponse, error)
}

// ingressService holds the methods of livekit.Ingress.
var ingressService = map[string]method{
	"CreateIngress": auditedRPC(audit.IngressCreate, auditNewIngress, isIngressAdmin, withIngresses(Ingresses.Create)),
	"UpdateIngress": auditedRPC(audit.IngressUpdate, auditIngressUpdate, isIngressAdmin, withIngresses(Ingresses.Update)),
	"DeleteIngress": auditedRPC(audit.IngressDelete, auditIngress, isIngressAdmin, withIngresses(Ingresses.Delete)),
	"ListIngress":   auditedRPC(audit.IngressRead, auditIngressList, isIngressAdmin, withIngresses(Ingresses.List)),
}

func isIngressAdmin[M proto.Message](g *token.Grant, _ M) bool { return g.IngressAdmin }

func withIngresses[In, Out proto.Message](do func(Ingresses, context.Context, mesh.Project, In) (Out, error)) procedure[In, Out] {
	return func(ctx context.Context, rooms Rooms, in mesh.Project, m In) (out Out, _ error) {
		if r, ok := rooms.(ingressRooms); ok {
			return do(r.Ingresses(), ctx, in, m)
		}
		return out, errUnimplemented
	}
}

func auditNewIngress(m *livekit.CreateIngressRequest) (object, change string) {
	return audit.Participant(m.GetRoomName(), m.GetParticipantIdentity()), m.GetInputType().String()
}

func auditIngress(m *livekit.DeleteIngressRequest) (object, change string) {
	return audit.Ingress(m.GetIngressId()), ""
}

// auditIngressUpdate lists the changed fields, and of their values only that of enabled.
func auditIngressUpdate(m *livekit.UpdateIngressRequest) (object, change string) {
	var parts []string
	message := m.ProtoReflect()
	for i, fields := 0, message.Descriptor().Fields(); i < fields.Len(); i++ {
		switch f := fields.Get(i); {
		case !message.Has(f) || f.Name() == "ingress_id":
		case f.Name() == "enabled":
			parts = append(parts, fmt.Sprint("enabled=", m.GetEnabled()))
		default:
			parts = append(parts, string(f.Name()))
		}
	}
	return audit.Ingress(m.GetIngressId()), strings.Join(parts, " ")
}

// IngressWebhook returns an event as JSON of LiveKit's WebhookEvent.
func IngressWebhook(e ingress.Event) ([]byte, error) {
	body, err := protojson.Marshal(&livekit.WebhookEvent{Event: e.Name, Id: e.ID, CreatedAt: unix(time.Now()), IngressInfo: e.Info})
	if err != nil {
		return nil, fmt.Errorf("api: webhook event: %w", err)
	}
	return body, nil
}
