// Package awsconfig reads S3 settings from the variables and files that the AWS tools use.
// Credentials and regions are resolved by aws-sdk-go-v2.
package awsconfig

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/tae/tae/internal/textfile"
)

const maxFileSize = 4 << 20

// Options come from the command line, and take precedence.
type Options struct {
	Endpoint, Region string
	// InstanceRole takes the credentials from the EC2 instance metadata service, which is
	// never contacted otherwise.
	InstanceRole bool
}

// Settings say how to reach a server. Only Region may be empty.
type Settings struct {
	Endpoint, Region string
	Credentials      credentials.Provider
	Transport        *http.Transport
}

// env trims the line ending that a variable set from a file often has.
func env(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// Load completes the options from the environment, and then from the profile. Credentials
// are retrieved when they are first used, and renewed before they expire.
func Load(ctx context.Context, o Options) (*Settings, error) {
	p, err := loadProfile()
	if err != nil {
		return nil, err
	}
	t, caBundle, err := transport(cmp.Or(env("AWS_CA_BUNDLE"), p.values["ca_bundle"]))
	if err != nil {
		return nil, err
	}
	sdk, err := resolve(ctx, p, caBundle, o.InstanceRole)
	if err != nil {
		return nil, err
	}
	s := &Settings{Region: o.Region, Credentials: provider{sdk.Credentials}, Transport: t}
	if s.Region == "" && sdk.Region != globalRegion {
		s.Region = sdk.Region
	}
	s.Endpoint = cmp.Or(o.Endpoint, env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL"), p.values["s3.endpoint_url"], p.values["endpoint_url"], amazonEndpoint(s.Region))
	return s, nil
}

// amazonEndpoint is turned into the region's own by minio-go.
func amazonEndpoint(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "https://s3." + region + ".amazonaws.com.cn"
	}
	return "https://s3.amazonaws.com"
}

func transport(caBundle string) (t *http.Transport, pem []byte, err error) {
	if t, err = minio.DefaultTransport(true); err != nil {
		return nil, nil, err
	}
	if t.MaxIdleConnsPerHost = t.MaxIdleConns; caBundle == "" {
		return t, nil, nil
	}
	if pem, err = textfile.ReadFile(caBundle, maxFileSize); err != nil {
		return nil, nil, fmt.Errorf("AWS CA bundle: %w", err)
	}
	if t.TLSClientConfig.RootCAs = x509.NewCertPool(); !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, nil, fmt.Errorf("AWS CA bundle %s contains no PEM certificate", caBundle)
	}
	return t, pem, nil
}
