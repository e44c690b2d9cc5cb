package peers

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzFrame(f *testing.F) {
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x02{}"))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x07\x01\xff\xff\xffshort"))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x07\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, in []byte) {
		k, id, body, err := readFrame(bufio.NewReaderSize(bytes.NewReader(in), 32))
		if err != nil {
			return
		}
		var out bytes.Buffer
		w := bufio.NewWriter(&out)
		require.NoError(t, frame{k, id, func() []byte { return body }}.write(w))
		require.NoError(t, w.Flush())
		require.Equal(t, in[:out.Len()], out.Bytes())
	})
}
