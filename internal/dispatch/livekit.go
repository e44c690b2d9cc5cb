package dispatch

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Closed returns the list for a room that is created with these agents. Without any it is the zero value.
func Closed(agents []*livekit.RoomAgentDispatch, now time.Time) (List, error) {
	if len(agents) == 0 {
		return List{}, nil
	}
	l := List{Closed: true}
	for _, a := range agents {
		d, err := FromProto(a, now)
		if err != nil {
			return List{}, err
		}
		l.Dispatches = append(l.Dispatches, d)
	}
	_, err := l.Text()
	return l, err
}

// FromProto returns a dispatch as requested by an application, or why it is invalid.
func FromProto(a interface {
	GetAgentName() string
	GetMetadata() string
	GetDeployment() string
	GetAttributes() map[string]string
	GetRestartPolicy() livekit.JobRestartPolicy
}, now time.Time,
) (Dispatch, error) {
	if n := len(a.GetAgentName()); n > mesh.MaxNameLength {
		return Dispatch{}, fmt.Errorf("agent_name has %d bytes, at most %d are allowed", n, mesh.MaxNameLength)
	}
	if total := mesh.AttributesBytes(a.GetAttributes()); total > mesh.MaxAttributesBytes {
		return Dispatch{}, fmt.Errorf("attributes have %d bytes, at most %d are allowed", total, mesh.MaxAttributesBytes)
	}
	if err := checkDeployment(a.GetDeployment()); err != nil {
		return Dispatch{}, err
	}
	d := New(a.GetAgentName(), now)
	d.Metadata, d.Attributes, d.Deployment = a.GetMetadata(), a.GetAttributes(), a.GetDeployment()
	d.Once = a.GetRestartPolicy() == livekit.JobRestartPolicy_JRP_NEVER
	return d, nil
}

// Proto returns the dispatch as applications get it.
func (d Dispatch) Proto(room mesh.RoomName) *livekit.AgentDispatch {
	out := &livekit.AgentDispatch{
		Id: d.ID, AgentName: d.Agent, Room: room.Local(), Metadata: d.Metadata, Deployment: d.Deployment, Attributes: d.Attributes,
		State: &livekit.AgentDispatchState{CreatedAt: d.Created.UnixNano()},
	}
	if d.Once {
		out.RestartPolicy = livekit.JobRestartPolicy_JRP_NEVER
	}
	for _, j := range d.Jobs {
		s := &livekit.JobState{
			Status: livekit.JobStatus_JS_RUNNING, Error: j.Error, StartedAt: j.Started.UnixNano(), UpdatedAt: j.Started.UnixNano(),
			ParticipantIdentity: string(j.Identity), WorkerId: j.Worker,
		}
		if !j.Ended.IsZero() {
			s.Status, s.EndedAt, s.UpdatedAt = livekit.JobStatus_JS_SUCCESS, j.Ended.UnixNano(), j.Ended.UnixNano()
			if j.Error != "" {
				s.Status = livekit.JobStatus_JS_FAILED
			}
		}
		job := &livekit.Job{
			Id: j.ID, DispatchId: d.ID, Type: livekit.JobType(j.Kind), AgentName: d.Agent, Metadata: d.Metadata,
			Deployment: d.Deployment, Attributes: d.Attributes, Room: &livekit.Room{Name: room.Local()}, State: s,
		}
		if j.For != "" {
			job.Participant = &livekit.ParticipantInfo{Sid: string(j.For)}
		}
		out.State.Jobs = append(out.State.Jobs, job)
	}
	return out
}

// maxDeploymentBytes is LiveKit's limit for the name of a deployment.
const maxDeploymentBytes = 64

// checkDeployment accepts the names that LiveKit accepts. Its own validator would add 21 packages to the binary.
func checkDeployment(name string) error {
	if len(name) > maxDeploymentBytes {
		return fmt.Errorf("deployment has %d bytes, at most %d are allowed", len(name), maxDeploymentBytes)
	}
	if !utf8.ValidString(name) {
		return fmt.Errorf("deployment %q is not UTF-8", name)
	}
	if i := strings.IndexFunc(name, func(r rune) bool { return r <= ' ' || r == '_' || r == unicode.MaxASCII }); i >= 0 {
		return fmt.Errorf("deployment contains %q: use no underscores, spaces or control characters", name[i])
	}
	return nil
}
