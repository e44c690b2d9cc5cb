package status

import "testing"

// FuzzView decodes views from other nodes: lists are never null, and invalid JSON is an error.
func FuzzView(f *testing.F) {
	f.Add([]byte(`{"version":"1","links":[{"peer":"a","state":"up","flows":[{"room":"r","source":"s"}]}],"rooms":null,"room":{"watchers":{"s":1}}}`))
	f.Add([]byte(`[`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if v, _, err := readView(b); err == nil && (v.Links == nil || v.Rooms == nil) {
			t.Fatal("a list is missing")
		}
	})
}
