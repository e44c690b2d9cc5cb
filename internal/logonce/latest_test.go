package logonce

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLatest(t *testing.T) {
	var l Latest
	assert.True(t, l.IsNew(errors.New("full")))
	assert.False(t, l.IsNew(errors.New("full")))
	assert.True(t, l.IsNew(errors.New("missing")))
	assert.False(t, l.IsNew(nil))
	assert.True(t, l.IsNew(errors.New("missing")), "it has come back")
}
