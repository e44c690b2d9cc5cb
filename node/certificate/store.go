package certificate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// The files in ACME.Dir. The certificate's key and chain are in one file, so that they always match.
const (
	accountFile = "account.key"
	pairFile    = "clients.pem"
)

// directoryPrefix begins the first line of pairFile, which names the certificate's authority. Readers of PEM skip that line.
const directoryPrefix = "Directory: "

// loadStored reads the certificate from an earlier order. It returns nil if there is none or if it is damaged; Run then orders another one.
// directory is that of its authority, or empty if an earlier release has written the file.
func loadStored(dir string) (cert *tls.Certificate, directory string, err error) {
	data, err := os.ReadFile(filepath.Join(dir, pairFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	} else if err != nil {
		return nil, "", err
	}
	if cert, err = Parse(data, data); err != nil {
		return nil, "", nil //nolint:nilerr // a damaged file is replaced
	}
	if rest, named := strings.CutPrefix(string(data), directoryPrefix); named {
		directory, _, _ = strings.Cut(rest, "\n")
	}
	return cert, directory, nil
}

// accountKey returns the key of this node's account at the authority. It creates the key at the first use.
func accountKey(dir string) (*ecdsa.PrivateKey, error) {
	name := filepath.Join(dir, accountFile)
	data, err := os.ReadFile(name)
	if err == nil {
		if block, _ := pem.Decode(data); block != nil {
			if key, err := x509.ParsePKCS8PrivateKey(block.Bytes); err == nil {
				if key, ok := key.(*ecdsa.PrivateKey); ok {
					return key, nil
				}
			}
		}
		return nil, fmt.Errorf("%s is not a valid key: delete it, and the node will create a new account", name)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return nil, err
	}
	return key, disk.Replace(name, keyPEM, 0o600)
}

// encodePair returns the text of pairFile.
func encodePair(directory string, cert *tls.Certificate) ([]byte, error) {
	key, err := encodeKey(cert.PrivateKey)
	text := append([]byte(directoryPrefix+directory+"\n"), key...)
	for _, der := range cert.Certificate {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text, err
}

func encodeKey(key any) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// selfSigned creates a certificate for the time before the first order succeeds. Its name refers to the node's log.
func selfSigned(domain string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "Meridian: no certificate yet, see the node's log"},
		DNSNames: []string{domain}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
