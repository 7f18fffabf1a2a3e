package agent

import (
	"crypto/tls"
	"fmt"
	"time"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cluster/config"
)

const maxCertificateFile = 1 << 20 // bytes

// LoadTLS reads a PEM certificate chain and its private key, which other users must not be
// able to read.
func LoadTLS(certFile, keyFile string) (*tls.Config, error) {
	chain, err := textfile.ReadFile(certFile, maxCertificateFile)
	if err != nil {
		return nil, fmt.Errorf("%w: TLS certificate: %w", config.ErrConfig, err)
	}
	key, err := config.ReadOwn(keyFile)
	if err != nil {
		return nil, fmt.Errorf("%w: TLS key: %w", config.ErrConfig, err)
	}
	defer clear(key)
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s and %s must be a PEM certificate and its unencrypted key: %w", config.ErrConfig, certFile, keyFile, err)
	}
	if pair.Leaf != nil && time.Now().After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("%w: %s expired on %s; renew it", config.ErrConfig, certFile, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	// With HTTP/2, the number of connections would not bound the number of requests.
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}, nil
}
