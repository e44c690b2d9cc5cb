//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net/netip"
	"unsafe"
)

// TryWrite sends one message with the caller's control messages, by a raw system call. If it reports false, nothing was sent, and the same write
// through package net waits for the socket or returns the reason.
func (w *Writer) TryWrite(b, control []byte, to netip.AddrPort) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	namelen, err := w.address(&w.names[0], to)
	if err != nil {
		return false
	}
	w.n, w.at = 1, 0
	w.iovs[0].Base = unsafe.SliceData(b)
	w.iovs[0].SetLen(len(b))
	h := &w.heads[0].Hdr
	h.Namelen, h.Control = namelen, unsafe.SliceData(control)
	h.SetControllen(len(control))
	err = w.raw.Write(w.send)
	w.iovs[0].Base, h.Control = nil, nil
	return err == nil && w.errno == 0
}
