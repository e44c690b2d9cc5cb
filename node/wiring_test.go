package node_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// A job that is filled in too early holds nil in place of a component.
func TestJobsHoldTheNodesComponents(t *testing.T) {
	built := testnode.New(t, testnode.NewCA(t), func(*node.Config) {})
	defer built.Start(t) // releases its ports at the end
	n := reflect.ValueOf(built.Node).Elem()
	components, jobs := map[reflect.Type]bool{}, map[string]reflect.Value{}
	for field, v := range n.Fields() {
		if v.Kind() == reflect.Pointer && !v.IsNil() {
			components[field.Type] = true
		} else if v.Kind() == reflect.Struct && field.Type.PkgPath() == n.Type().PkgPath() {
			components[reflect.PointerTo(field.Type)], jobs[field.Name] = true, v
		}
	}
	assert.Contains(t, jobs, "admitter")
	for name, job := range jobs {
		for field, v := range job.Fields() {
			assert.False(t, components[field.Type] && v.IsNil(), "%s.%s is nil", name, field.Name)
		}
	}
}
