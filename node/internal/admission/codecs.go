package admission

import (
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Codecs combines the node's enabled codecs with those of a project.
type Codecs struct {
	ofNode   []string
	projects *project.Table
}

// NewCodecs creates the policy.
func NewCodecs(ofNode []string, projects *project.Table) *Codecs {
	return &Codecs{ofNode: ofNode, projects: projects}
}

// Enabled returns the codecs that a project's clients may publish on this node, as a description.Enabled.
func (c *Codecs) Enabled(id mesh.Project) []string {
	return description.Enabled(c.ofNode).Narrow(c.projects.Current().Of(id).Settings.Codecs)
}

// PublishCodecs returns those of the supported codecs that are enabled, video first and otherwise in the operator's
// order. An SDK whose codec is missing takes the first one.
func PublishCodecs(supported []signal.Codec, enabled []string) (out []signal.Codec) {
	if len(enabled) == 0 {
		return supported
	}
	for _, kind := range []string{"video/", "audio/"} {
		for _, mime := range enabled {
			i := slices.IndexFunc(supported, func(s signal.Codec) bool { return strings.EqualFold(s.MIMEType, mime) })
			if i >= 0 && strings.HasPrefix(supported[i].MIMEType, kind) && !slices.Contains(out, supported[i]) {
				out = append(out, supported[i])
			}
		}
	}
	return out
}
