package prefetch

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

type record struct {
	a    uint64
	b, c uint32
	rest [200]byte
}

// all is not on a stack, which may move.
var all [3]record

func TestRegionsCoverTheirMemory(t *testing.T) {
	r := &all[1]
	at, size := uintptr(unsafe.Pointer(r)), unsafe.Sizeof(*r)
	require.Equal(t, Region{at, at + size}, Of(r))
	require.Equal(t, Region{at, at + size}, Behind(r))
	require.Equal(t, Region{at + 8, at + 16}, Between(&r.b, &r.c))
	require.Equal(t, Region{at, at + 2*size}, Slice(all[1:3]))
	require.Equal(t, Region{at, at + 8}, Of(&r.a))
	require.Equal(t, Region{at + 16, at + size}, Slice(r.rest[:]))
}

func TestNothingIsAnEmptyRegion(t *testing.T) {
	var none *record
	for _, r := range []Region{Of(none), Behind(none), Behind(nil), Behind(record{}), Slice([]record(nil))} {
		require.Zero(t, r)
	}
}

// Lists outlive the memory that they name.
func TestFetchAcceptsAnyAddress(t *testing.T) {
	const unmapped = 64
	l := List{{}, {unmapped, unmapped + 4096}, {4096, unmapped}, Of(new(record))}
	before := append(List(nil), l...)
	l.Fetch()
	l[1].Fetch()
	List(nil).Fetch()
	require.Equal(t, before, l)
}

func listOf(n uint32) List { return List{{uintptr(n), uintptr(n) + 1}} }

func TestTableKeepsTheNewestKeys(t *testing.T) {
	var table Table
	table.Fetch()
	require.Nil(t, table.Get(0))
	for key := range uint32(tableKeys) {
		table.Set(key, listOf(key))
	}
	table.Set(0, listOf(100)) // now the newest, and 1 the oldest
	table.Set(tableKeys, listOf(tableKeys))
	require.Equal(t, listOf(100), table.Get(0))
	require.Nil(t, table.Get(1))
	for key := uint32(2); key <= tableKeys; key++ {
		require.Equal(t, listOf(key), table.Get(key))
	}
}

func TestTableCopiesOnlyChanges(t *testing.T) {
	var table Table
	l := listOf(1)
	table.Set(7, l)
	stored := table.entries.Load()
	l[0].end++
	require.Equal(t, listOf(1), table.Get(7))
	require.Nil(t, table.Get(0), "the key of unused entries")
	table.Set(7, listOf(1))
	require.Same(t, stored, table.entries.Load())
}

func TestFieldsAreOffsets(t *testing.T) {
	f := FieldsOf(func(r *record) List { return List{Between(&r.b, &r.c), Slice(r.rest[100:])} })
	require.Equal(t, List{{8, 16}, {116, 216}}, f.offsets)
	f.Fetch(&all[2])
	f.Fetch(nil) // It reads nothing.
}
