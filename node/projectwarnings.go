package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// projectWarnings is api.Deps.ProjectWarnings. Such settings are not refused, because a region or a database may be about to follow.
func (dg *diagnostics) projectWarnings(s *project.Settings) (warnings []string) {
	known := append(dg.regions.all(), string(dg.cfg.Region))
	slices.Sort(known)
	known = slices.Compact(known)
	for _, region := range s.Regions {
		if slices.Contains(known, string(region)) {
			continue
		}
		hint := "its regions are " + strings.Join(known, ", ")
		if meant := userinput.Nearest(string(region), known); meant != "" {
			hint = "did you mean " + meant + "?"
		}
		warnings = append(warnings, fmt.Sprintf("settings.regions: this mesh has no region %s, so joins can fail: %s", region, hint))
	}
	if why := dg.timelines.whyNotStored(s); why != "" {
		warnings = append(warnings, "settings.regions: "+why)
	}
	isOpus := func(mime string) bool { return strings.EqualFold(mime, description.MimeOpus) }
	if len(s.Codecs) > 0 && !slices.ContainsFunc(s.Codecs, isOpus) {
		warnings = append(warnings, "settings.codecs: browsers and apps cannot publish a microphone: add "+description.MimeOpus)
	}
	return warnings
}
