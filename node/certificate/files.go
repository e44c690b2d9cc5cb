package certificate

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

const fileInterval = 10 * time.Second

// reloadFiles reads the files, and serves the certificate if they have changed. It returns an error only once for the same content.
func (mgr *Manager) reloadFiles() (changed bool, err error) {
	certPEM, keyPEM, err := mgr.cfg.Read()
	h := sha256.New()
	for _, b := range [][]byte{certPEM, {0}, keyPEM, {0}} {
		h.Write(b)
	}
	if err != nil {
		h.Write([]byte(err.Error()))
	}
	sum := h.Sum(nil)
	if bytes.Equal(sum, mgr.filesHash) {
		return false, nil
	}
	mgr.filesHash = sum
	if err != nil {
		return false, err
	}
	cert, err := Parse(certPEM, keyPEM)
	if err != nil {
		return false, err
	}
	if old := mgr.current.Load(); old != nil && !time.Now().Before(cert.Leaf.NotAfter) {
		return false, fmt.Errorf("the certificate expired at %s: renew it", cert.Leaf.NotAfter.Format(time.RFC3339))
	}
	mgr.current.Store(cert)
	return true, nil
}

// Parse parses a certificate chain and its key in PEM. It returns an error if they do not match, or if the certificate contains no
// hostname.
func Parse(certPEM, keyPEM []byte) (*tls.Certificate, error) {
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("certificate and key do not match: %w", err)
	}
	if len(cert.Leaf.DNSNames) == 0 && len(cert.Leaf.IPAddresses) == 0 {
		return nil, errors.New("the certificate contains no hostname (subject alternative name), so browsers refuse it")
	}
	return &cert, nil
}
