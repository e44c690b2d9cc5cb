// Package prefetch asks the processor to load memory into its cache before the memory is needed.
//
// A node comes back to a client every few milliseconds, and by then the client's state has left the cache. Following its pointers
// waits for memory at each of them in turn; prefetched, all of them are loaded at once, while other work goes on.
//
// A prefetch is only a hint. It reads no value and cannot fault, so it needs no lock, and an address that is out of date does no
// harm. Regions do not keep memory from being collected. On processors other than amd64 and arm64 nothing is loaded.
//
// # Entry points
//
//   - [Of], [Slice], [Between] and [Behind] return a [Region] of memory; [Region.Fetch] loads it.
//   - [List] has the regions that one job touches, its working set; [Table] has those of several jobs, and [Fields] the same
//     parts of any value of a type.
//
// # References
//
// PREFETCHT0 (AMD64 Architecture Programmer's Manual, volume 3), PRFM (Arm Architecture Reference Manual). The standard library
// has these instructions for the runtime alone.
package prefetch

import (
	"reflect"
	"unsafe"
)

// Region is a range of addresses. The zero value is empty.
type Region struct{ start, end uintptr }

// Of returns the memory of *p, or an empty region for nil.
func Of[T any](p *T) Region {
	if p == nil {
		return Region{}
	}
	start := uintptr(unsafe.Pointer(p))
	return Region{start, start + unsafe.Sizeof(*p)}
}

// Slice returns the memory of the elements of s.
func Slice[T any](s []T) Region {
	if len(s) == 0 {
		return Region{}
	}
	return Between(&s[0], &s[len(s)-1])
}

// Between returns the memory from one field of a struct up to and including a later one.
func Between[F, L any](first *F, last *L) Region { return Region{Of(first).start, Of(last).end} }

// Behind returns the memory to which the pointer in an interface value points, or an empty region for other values.
func Behind(v any) Region {
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() {
		return Region{}
	}
	return Region{p.Pointer(), p.Pointer() + p.Type().Elem().Size()}
}

// Fetch begins to load the region, and returns at once.
func (r Region) Fetch() { fetch(&r, 1, 0) }

// List has the regions that one job touches.
type List []Region

// Fetch begins to load all regions, and returns at once.
func (l List) Fetch() { fetch(unsafe.SliceData(l), len(l), 0) }

// Fields has the parts of any T that one job touches. Taking the address of a field would wait for the memory of the T, because Go checks
// the pointer by reading from it.
type Fields[T any] struct{ offsets List }

// FieldsOf returns the parts that list finds within a T.
func FieldsOf[T any](list func(*T) List) Fields[T] {
	sample := reflect.New(reflect.TypeFor[T]()).Interface().(*T) // on the heap: a stack may move
	offsets, start := list(sample), Of(sample).start
	for i, r := range offsets {
		offsets[i] = Region{r.start - start, r.end - start}
	}
	return Fields[T]{offsets}
}

// Fetch begins to load the parts of *p, and returns at once.
func (f Fields[T]) Fetch(p *T) {
	fetch(unsafe.SliceData(f.offsets), len(f.offsets), uintptr(unsafe.Pointer(p)))
}
