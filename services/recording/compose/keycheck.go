package compose

import (
	"context"
	"fmt"

	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

// keyTrials is the number of frames that must refuse a key before it counts as wrong.
const keyTrials = 25

// keyCheck refuses a job whose key is missing, or fits no file. A key that fits one file is the call's, and a participant who used
// another costs only that participant's tile.
type keyCheck struct{ proven bool }

func (k *keyCheck) check(ctx context.Context, r *run, plan *scene.Plan) error {
	refused := 0
	for _, file := range plan.Files {
		if k.proven || !file.Encrypted || file.Kind.Audio() && r.job.VideoOnly || !file.Kind.Audio() && r.job.AudioOnly {
			continue
		}
		if r.key == nil {
			return ErrNeedsKey
		}
		m, err := r.openMedia(ctx, file, nil)
		if err == nil {
			for err == nil && m.decrypted == 0 && m.refused < keyTrials {
				_, _, err = m.step()
			}
			m.close()
			k.proven, refused = m.decrypted > 0, refused+m.refused
		}
		if ofStorage(err) {
			return err
		}
	}
	if !k.proven && (refused >= keyTrials || refused > 0 && plan.Ended) {
		return fmt.Errorf("the key is wrong: %w", ErrNeedsKey)
	}
	return nil
}
