package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// A token may also be a certificate of the mesh CA, because that is all that Terraform can sign (terraform/modules/credentials):
//
//	mjt2 . base64(certificate) . base64(certificate of the CA) . base64(key, PKCS #8)
//
// The certificate's key is the secret, because Terraform prints certificates in its plans. The serial number and the validity are the token's.
// The only name is the URI meridian:join-token?region=eu-west&uses=10, which keeps the certificates of nodes and issuers from being tokens.
const (
	certificateTokenKind = "mjt2"
	tokenScheme          = "meridian"
	tokenName            = "join-token"
)

// readCertificateToken decodes such a token without verifying its signature.
func readCertificateToken(text string) (Token, *x509.Certificate, error) {
	parts := strings.Split(text, ".")
	if len(parts) != 4 {
		return Token{}, nil, fmt.Errorf("must be one line that begins with %q and has three dots", certificateTokenKind+".")
	}
	cert, certErr := decodePart(parts[1], x509.ParseCertificate)
	ca, caErr := decodePart(parts[2], x509.ParseCertificate)
	key, keyErr := decodePart(parts[3], x509.ParsePKCS8PrivateKey)
	if certErr != nil || caErr != nil || keyErr != nil {
		return Token{}, nil, errors.New("is damaged: it must have two certificates and a key")
	}
	if cert.IsCA || len(cert.DNSNames) > 0 || len(cert.URIs) != 1 || cert.URIs[0].Scheme != tokenScheme || cert.URIs[0].Opaque != tokenName {
		return Token{}, nil, errors.New("is a certificate for another purpose")
	}
	if own, ok := key.(ed25519.PrivateKey); !ok || !own.Public().(ed25519.PublicKey).Equal(cert.PublicKey) {
		return Token{}, nil, errors.New("lacks the Ed25519 key of its certificate")
	}
	claims, err := url.ParseQuery(cert.URIs[0].RawQuery)
	if err != nil {
		return Token{}, nil, errors.New("is damaged: its URI has no valid query")
	}
	uses, _ := strconv.Atoi(claims.Get("uses")) // Token.validate refuses the 0 of an error
	return Token{
		ID: cert.SerialNumber.Text(16), Region: mesh.Region(claims.Get("region")), Uses: uses, PerDay: claims.Get("per") == "day",
		Made: cert.NotBefore.Unix(), Expires: cert.NotAfter.Unix(), CA: meshnet.FingerprintOf(ca).String(),
	}, cert, nil
}

func decodePart[T any](part string, parse func(der []byte) (T, error)) (parsed T, err error) {
	der, err := base64.StdEncoding.DecodeString(part)
	if err != nil {
		return parsed, err
	}
	return parse(der)
}

func isCertificateToken(text string) bool { return strings.HasPrefix(text, certificateTokenKind+".") }
