package mesh

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDenialTakesExactlyItsPermissions(t *testing.T) {
	all := Permission{
		CanSubscribe: true, CanPublish: true, CanPublishData: true, CanUpdateMetadata: true, CanSubscribeMetrics: true,
		Hidden: true,
	}
	camera := Permission{CanPublish: true, CanPublishSources: []SourceType{SourceCamera}}
	require.Zero(t, all.Lacks())
	for d := range Denial(1 << DenialBits) {
		for _, p := range []Permission{all, camera, {}} {
			require.Equal(t, p.Lacks()|d, p.Without(d).Lacks())
		}
	}
}
