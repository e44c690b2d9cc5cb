package sharedconfig

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzOpenReturnsOnlyWhatWasSealed(f *testing.F) {
	doc, err := Seal("secret", 7, []byte("keys: {}"))
	require.NoError(f, err)
	other, _ := Seal("other", 8, nil)
	f.Add(doc.Sealed)
	f.Add(other.Sealed)
	f.Add(bytes.Replace(doc.Sealed, []byte(`"version":7`), []byte(`"version":8`), 1))
	f.Fuzz(func(t *testing.T, sealed []byte) {
		if got, err := Open("secret", sealed); err == nil || bytes.Equal(sealed, doc.Sealed) {
			require.Equal(t, Document{7, doc.Text, sealed}, got)
		}
	})
}

func TestLongestTextFitsIntoARecord(t *testing.T) {
	doc, err := Seal("secret", math.MaxUint64, make([]byte, MaxBytes))
	require.NoError(t, err)
	require.Less(t, len(doc.Sealed), 64<<10)
	_, err = Seal("secret", 1, make([]byte, MaxBytes+1))
	require.ErrorContains(t, err, "at most")
}
