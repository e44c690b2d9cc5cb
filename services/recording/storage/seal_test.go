package storage

import (
	"bytes"
	"encoding/hex"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// memorySource counts its reads.
type memorySource struct {
	data    []byte
	growing bool
	reads   int
}

func (m *memorySource) state() (int64, bool) { return int64(len(m.data)), m.growing }
func (m *memorySource) refresh() error       { return nil }
func (m *memorySource) Close() error         { return nil }
func (m *memorySource) read(p []byte, offset int64) error {
	m.reads++
	copy(p, m.data[offset:int(offset)+len(p):len(m.data)])
	return nil
}

var testKeys, _ = parseKey(testKey)

// seal returns a whole file of writes of these sizes, and the stored sizes after each.
func seal(sizes ...int) (stored, content []byte, ends []int) {
	s := newSealer(testKeys)
	stored = slices.Clone(s.header)
	for _, n := range sizes {
		p := noise(n)
		stored, content = s.appendRecords(stored, p), append(content, p...)
		ends = append(ends, len(stored))
	}
	return append(stored, s.trailer()...), content, ends
}

func unseal(stored []byte, growing bool) ([]byte, error) {
	f := &file{raw: &memorySource{data: stored, growing: growing}, keys: testKeys}
	if err := f.measure(); err != nil {
		return nil, err
	}
	return io.ReadAll(f)
}

// Recordings are kept for years, so the format must not change unnoticed.
func TestFileOfTheFirstRelease(t *testing.T) {
	stored, err := hex.DecodeString("894d6572696469616e5365616c310d0a4bc253adfd29d9126ba02ee434521a4501636c5076c87167d312b61dc508708854901419eed3c3d01715d557ad0af0af" +
		"000500000000000062bc179c36d13bad6d47adf6fe2e11b96d54dd7416682b9642ce33733426b746888adb44a9")
	require.NoError(t, err)
	content, err := unseal(stored, false)
	require.NoError(t, err)
	require.Equal(t, "hello", string(content))
}

func TestRecordsAtTheEdgesOfBlocks(t *testing.T) {
	for left := range recordOverhead + 3 {
		stored, content, _ := seal(blockBytes-recordOverhead-left, 2, 30)
		got, err := unseal(stored, false)
		require.NoError(t, err)
		same(t, content, got)
	}
}

func TestSeekReadsFewBlocks(t *testing.T) {
	stored, content, _ := seal(slices.Concat(slices.Repeat([]int{20}, 5000), slices.Repeat([]int{100_000}, 30))...) // of uneven density
	raw := &memorySource{data: stored}
	f := &file{raw: raw, keys: testKeys}
	require.NoError(t, f.measure())
	for range 50 {
		at := rand.N(len(content) - 1)
		raw.reads = 0
		_, err := f.Seek(int64(at), io.SeekStart)
		require.NoError(t, err)
		got := make([]byte, 1)
		_, err = f.Read(got)
		require.NoError(t, err)
		require.Equal(t, content[at], got[0])
		require.LessOrEqual(t, raw.reads, 5)
	}

	stored, content, _ = seal(300, 1, 500)
	f = &file{raw: &memorySource{data: stored}, keys: testKeys}
	require.NoError(t, f.measure())
	require.NoError(t, iotest.TestReader(f, content))
}

func TestCutAtEachByte(t *testing.T) {
	stored, content, ends := seal(10, 20, 30)
	for n := range len(stored) {
		want := 0
		for i, end := range ends {
			if n >= end {
				want += 10 * (i + 1)
			}
		}
		got, err := unseal(stored[:n], true)
		require.NoError(t, err)
		same(t, content[:want], got)

		if _, err = unseal(stored[:n], false); n >= len(magic) {
			require.ErrorIs(t, err, ErrDamaged, "a whole file without its end")
		}
		if n >= headerBytes {
			trailer, err := testKeys.cutTrailer(stored[:headerBytes], int64(n))
			require.NoError(t, err)
			got, err = unseal(slices.Concat(stored[:n], trailer), false)
			require.NoError(t, err)
			same(t, content[:want], got)
		}
	}
}

func TestChangesAreDetected(t *testing.T) {
	stored, _, ends := seal(20, 20, 20)
	for i := len(magic); i < len(stored); i++ {
		changed := slices.Clone(stored)
		changed[i] ^= 1
		_, err := unseal(changed, false)
		require.Error(t, err, i)
	}
	other, _, _ := seal(20, 20, 20)
	long, _, _ := seal(4 * blockBytes)
	block := func(n int) []byte { return long[headerBytes+n*blockBytes:][:blockBytes] }
	for name, changed := range map[string][]byte{
		"records swapped":        slices.Concat(stored[:headerBytes], stored[ends[0]:ends[1]], stored[headerBytes:ends[0]], stored[ends[1]:]),
		"record of another file": slices.Concat(stored[:ends[0]], other[ends[0]:ends[1]], stored[ends[1]:]),
		"last record dropped":    slices.Concat(stored[:ends[1]], stored[ends[2]:]),
		"blocks swapped":         slices.Concat(long[:headerBytes], block(0), block(2), block(1), long[headerBytes+3*blockBytes:]),
		"byte in a middle block": slices.Concat(long[:100_000], []byte{^long[100_000]}, long[100_001:]),
	} {
		_, err := unseal(changed, false)
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

func TestNoKeystreamRepeats(t *testing.T) {
	zeros := make([]byte, 32)
	seen := map[string]bool{}
	for range 3 {
		s := newSealer(testKeys)
		for range 3 {
			keystream := string(s.appendRecords(nil, zeros)[recordHeadBytes:][:32])
			require.False(t, seen[keystream])
			seen[keystream] = true
		}
	}
}

func FuzzOpener(f *testing.F) {
	stored, content, _ := seal(100, blockBytes, 50)
	f.Add(70, []byte{0xff, 0xff}, 0, true)
	f.Add(headerBytes+blockBytes, make([]byte, 30), 20, true)
	f.Add(len(stored)-3, []byte("more than fits"), 0, false)
	f.Fuzz(func(t *testing.T, at int, patch []byte, cut int, growing bool) {
		changed := slices.Clone(stored[:len(stored)-int(uint(cut)%uint(len(stored)-headerBytes))])
		copy(changed[max(len(magic), int(uint(at)%uint(len(changed)))):], patch)
		got, err := unseal(changed, growing)
		require.True(t, bytes.HasPrefix(content, got), "only authentic bytes are read")
		require.True(t, err != nil || growing || len(got) == len(content), "a whole file is read whole")
	})
}
