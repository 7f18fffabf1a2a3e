// Package awsconfig reads S3 settings from the variables and files that the AWS tools use.
// It sends no request.
package awsconfig

import (
	"cmp"
	"crypto/x509"
	"errors"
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

// Load completes the options from the environment, and then from the profile.
func Load(o Options) (*Settings, error) {
	p, err := loadProfile()
	if err != nil {
		return nil, err
	}
	s := &Settings{Region: cmp.Or(o.Region, env("AWS_REGION"), env("AWS_DEFAULT_REGION"), p["region"])}
	s.Endpoint = cmp.Or(o.Endpoint, env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL"), p["s3.endpoint_url"], p["endpoint_url"], amazonEndpoint(s.Region))
	if s.Credentials, err = provider(p, o.InstanceRole); err != nil {
		return nil, err
	}
	s.Transport, err = transport(cmp.Or(env("AWS_CA_BUNDLE"), p["ca_bundle"]))
	return s, err
}

// amazonEndpoint is turned into the region's own by minio-go.
func amazonEndpoint(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "https://s3." + region + ".amazonaws.com.cn"
	}
	return "https://s3.amazonaws.com"
}

func provider(p profile, instanceRole bool) (credentials.Provider, error) {
	// With one of these, credentials.IAM does not use the instance metadata service.
	workload := cmp.Or(env("AWS_WEB_IDENTITY_TOKEN_FILE"), env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), env("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != ""
	switch {
	case instanceRole && workload:
		return nil, errors.New("the environment names a web identity or a container role; omit --instance-role")
	case instanceRole:
		return &credentials.IAM{Endpoint: env("AWS_EC2_METADATA_SERVICE_ENDPOINT")}, nil
	case env("AWS_ACCESS_KEY_ID") != "" || env("AWS_SECRET_ACCESS_KEY") != "":
		return staticKeys("the environment", env)
	case p["role_arn"] != "":
		return nil, errors.New("the AWS profile has role_arn, which is not supported; set the variables that `aws configure export-credentials --format env` prints")
	case p["aws_access_key_id"] != "" || p["aws_secret_access_key"] != "":
		return staticKeys("the AWS profile", func(name string) string { return p[strings.ToLower(name)] })
	case p["credential_process"] != "" || p["sso_role_name"] != "":
		return new(credentials.FileAWSCredentials), nil
	case workload:
		return new(credentials.IAM), nil
	}
	return nil, errors.New("no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or pass --instance-role on EC2")
}

func staticKeys(source string, get func(string) string) (credentials.Provider, error) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		if get(name) == "" {
			return nil, fmt.Errorf("%s has half of an access key; set %s too", source, name)
		}
	}
	return &credentials.Static{Value: credentials.Value{
		AccessKeyID: get("AWS_ACCESS_KEY_ID"), SecretAccessKey: get("AWS_SECRET_ACCESS_KEY"), SessionToken: get("AWS_SESSION_TOKEN"),
		SignerType: credentials.SignatureV4,
	}}, nil
}

func transport(caBundle string) (*http.Transport, error) {
	t, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	if t.MaxIdleConnsPerHost = t.MaxIdleConns; caBundle == "" {
		return t, nil
	}
	pem, err := textfile.ReadFile(caBundle, maxFileSize)
	if err != nil {
		return nil, fmt.Errorf("AWS CA bundle: %w", err)
	}
	if t.TLSClientConfig.RootCAs = x509.NewCertPool(); !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS CA bundle %s contains no PEM certificate", caBundle)
	}
	return t, nil
}
