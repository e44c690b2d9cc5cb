package compose

import (
	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Guard keeps the job's streams, and the buckets of its outputs, to what a policy allows.
func (j *Job) Guard(p dialguard.Policy) {
	j.OnlyPublic, j.NotLocal, j.Networks = !p.Private, p.Private, p.Networks
}

// policy reports false for a job without a guard, which the operator has started by hand.
func (j *Job) policy() (dialguard.Policy, bool) {
	return dialguard.Policy{Private: !j.OnlyPublic, Networks: j.Networks}, j.OnlyPublic || j.NotLocal
}

// openOutputStore opens the storage that an output names.
func (j *Job) openOutputStore(c storage.Config) (*storage.Store, error) {
	if p, guarded := j.policy(); guarded {
		return storage.OpenGuarded(c, p)
	}
	return storage.Open(c)
}
