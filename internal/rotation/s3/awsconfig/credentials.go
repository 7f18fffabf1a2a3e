package awsconfig

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sso"
	"github.com/aws/aws-sdk-go-v2/service/ssooidc"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	globalRegion    = "aws-global" // lets STS work when no region is set
	requestTimeout  = 20 * time.Second
	retrieveTimeout = 2 * time.Minute
	minValidity     = 10 * time.Second // for a signed request to reach S3
)

func envRegion() string { return cmp.Or(env("AWS_REGION"), env("AWS_DEFAULT_REGION")) }

func renewEarly(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = time.Minute }

// resolve returns the credentials and the region. --instance-role and keys in the environment
// work even if the SDK rejects the profile, as it does those of aws-vault.
func resolve(ctx context.Context, p *profile, caBundle []byte, instanceRole bool) (aws.Config, error) {
	sdk, err := loadSDK(ctx, p, caBundle, instanceRole)
	if err != nil {
		sdk.Region = cmp.Or(envRegion(), p.values["region"])
	}
	chain, ok := sdk.Credentials.(aws.CredentialProviderSource)
	needsInstance := ok && slices.Contains(chain.ProviderSources(), aws.CredentialSourceIMDS)
	id, secret := env("AWS_ACCESS_KEY_ID"), env("AWS_SECRET_ACCESS_KEY")
	switch {
	case instanceRole && cmp.Or(env("AWS_WEB_IDENTITY_TOKEN_FILE"), env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), env("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != "":
		return sdk, errors.New("the environment names a web identity or a container role; omit --instance-role")
	case instanceRole:
		if !needsInstance { // otherwise the profile may assume a further role
			client := imds.New(imds.Options{ClientEnableState: imds.ClientEnabled, Endpoint: env("AWS_EC2_METADATA_SERVICE_ENDPOINT")})
			sdk.Credentials = aws.NewCredentialsCache(ec2rolecreds.New(func(o *ec2rolecreds.Options) { o.Client = client }), renewEarly)
		}
		return sdk, nil
	case id != "" || secret != "":
		sdk.Credentials = awscredentials.NewStaticCredentialsProvider(id, secret, env("AWS_SESSION_TOKEN"))
		return sdk, checkPair("the environment", id, secret)
	case errors.Is(err, config.AssumeRoleTokenProviderNotSetError{}):
		err = errors.New("the AWS profile has mfa_serial; set the variables that `aws configure export-credentials --format env` prints")
	case err != nil:
		err = fmt.Errorf("AWS profile %q: %w", p.name, err)
	case needsInstance:
		err = errors.New("no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or pass --instance-role on EC2")
	}
	return sdk, cmp.Or(checkPair("the AWS profile", p.values["aws_access_key_id"], p.values["aws_secret_access_key"]), err)
}

// checkPair keeps the SDK from passing over half of a key to another identity.
func checkPair(source, id, secret string) error {
	switch {
	case id == "" && secret != "":
		return fmt.Errorf("%s has half of an access key; set AWS_ACCESS_KEY_ID too", source)
	case id != "" && secret == "":
		return fmt.Errorf("%s has half of an access key; set AWS_SECRET_ACCESS_KEY too", source)
	}
	return nil
}

func loadSDK(ctx context.Context, p *profile, caBundle []byte, instanceRole bool) (aws.Config, error) {
	configFile, remove, err := p.config.forSDK()
	if err != nil {
		return aws.Config{}, err
	}
	defer remove()
	keysFile, remove, err := p.keys.forSDK()
	if err != nil {
		return aws.Config{}, err
	}
	defer remove()
	return config.LoadDefaultConfig(ctx, func(o *config.LoadOptions) error {
		o.SharedConfigFiles, o.SharedCredentialsFiles = []string{configFile}, []string{keysFile}
		o.Region, o.DefaultRegion = envRegion(), globalRegion
		o.HTTPClient, o.CredentialsCacheOptions = awshttp.NewBuildableClient().WithTimeout(requestTimeout), renewEarly
		o.ServiceOptions = append(o.ServiceOptions, p.setTokenEndpoint)
		o.DefaultsModeOptions.Mode = aws.DefaultsModeLegacy // "auto" asks the metadata service
		o.EC2IMDSClientEnableState, o.EC2IMDSEndpoint = imds.ClientDisabled, env("AWS_EC2_METADATA_SERVICE_ENDPOINT")
		if instanceRole {
			o.EC2IMDSClientEnableState = imds.ClientEnabled
		}
		if caBundle != nil {
			o.CustomCABundle = bytes.NewReader(caBundle)
		}
		if len(p.values) > 0 && !p.yieldsToWebIdentity() {
			o.SharedConfigProfile = p.name // which makes the SDK ignore the web identity
		}
		return nil
	})
}

func (p *profile) yieldsToWebIdentity() bool {
	v := p.values
	return env("AWS_WEB_IDENTITY_TOKEN_FILE") != "" && cmp.Or(v["aws_access_key_id"], v["role_arn"], v["sso_role_name"], v["credential_process"]) == ""
}

// setTokenEndpoint keeps bearer tokens away from the general endpoint, which names the S3 server.
func (p *profile) setTokenEndpoint(_ string, options any) {
	own := func(service string) *string {
		if url := p.endpoint(service, false); url != "" {
			return &url
		}
		return nil
	}
	switch o := options.(type) {
	case *sso.Options:
		o.BaseEndpoint = own("sso")
	case *ssooidc.Options:
		o.BaseEndpoint = own("sso_oidc")
	case *sts.Options:
		if p.yieldsToWebIdentity() {
			o.BaseEndpoint = own("sts")
		}
	}
}

// A provider gives the SDK's credentials to minio-go.
type provider struct{ sdk aws.CredentialsProvider }

// IsExpired leaves caching to the SDK.
func (provider) IsExpired() bool { return true }

func (p provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p provider) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if c != nil && c.Context != nil {
		ctx = c.Context
	}
	ctx, cancel := context.WithTimeout(ctx, retrieveTimeout)
	defer cancel()
	v, err := p.unexpired(ctx)
	switch {
	case err == nil:
		return credentials.Value{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken, SignerType: credentials.SignatureV4}, nil
	case strings.Contains(err.Error(), "parse failed of process output"): // it quotes the secrets
		err = errors.New("the output of credential_process is not the expected JSON")
	case strings.Contains(err.Error(), "SSO") && !strings.Contains(err.Error(), "aws sso login"):
		err = fmt.Errorf("%w; run `aws sso login`", err)
	}
	return credentials.Value{}, fmt.Errorf("retrieving AWS credentials: %w", err)
}

// unexpired returns credentials that S3 will accept, or the reason why there are none. After a failed
// renewal, the SDK returns the old credentials for a minute or more, even once they have expired. S3
// would refuse those as wrong, which ends a rotation, whereas an unreachable token service is retried.
func (p provider) unexpired(ctx context.Context) (aws.Credentials, error) {
	v, err := p.sdk.Retrieve(ctx)
	cache, cached := p.sdk.(*aws.CredentialsCache)
	if err != nil || !cached {
		return v, err
	}

	switch v.Source {
	case ec2rolecreds.ProviderName: // AWS honors these longer while its metadata service is down
		return v, nil
	case processcreds.ProviderName: // the SDK reports a failure of the process, and keeps nothing expired
		return v, nil
	}
	if !v.CanExpire || time.Until(v.Expires) >= minValidity {
		return v, nil
	}
	cache.Invalidate()
	return cache.Retrieve(ctx)
}
