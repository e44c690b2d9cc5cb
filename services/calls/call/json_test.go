package call

import (
	"encoding/json"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fill gives every field another value, also fields that are added later.
func fill(t *testing.T, v reflect.Value, text string, n *int) {
	*n++
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.UnixMilli(1_800_000_000_000 + int64(*n)).UTC()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(t, field, text, n)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 3, 3))
		fill(t, v.Index(0), text, n)
		fill(t, v.Index(2), text, n)
	case v.Kind() == reflect.String:
		v.SetString(text + strconv.Itoa(*n))
	case v.Kind() == reflect.Bool:
		v.SetBool(*n%2 == len(text)%2)
	case v.CanUint():
		v.SetUint(uint64(*n))
	default:
		t.Fatalf("no value for %s", v.Type())
	}
}

func FuzzAppendRecord(f *testing.F) {
	for _, text := range []string{"", "a", `"\<&>`, "\x00\n\u2028ü🙂", "\xff\xc3"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var full Record
		fill(t, reflect.ValueOf(&full).Elem(), text, new(int))
		for _, r := range []*Record{&full, {Call: Call{Invitations: []Invitation{}}}} {
			want, err := json.Marshal(r)
			require.NoError(t, err)
			require.JSONEq(t, string(want), string(r.AppendRecord(nil)))
		}
	})
}
