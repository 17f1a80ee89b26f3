package s3

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/reprise-run/reprise/internal/storeretry"
)

// keyChain takes the key from the first source that has one. Without any, requests are not signed,
// which some storage accepts. Unlike the chain of the library, it remembers why sources have failed.
// A key that expires is renewed only by its own source: another key, or none, may not do the same.
//
// The library calls the methods of [credentials.Provider] one at a time.
type keyChain struct {
	sources []keySource
	client  *http.Client         // for the sources, which are not behind the endpoint
	current credentials.Provider // nil without a key
	key     credentials.Value    // from current
	rest    time.Time            // after a failed renewal, the old key serves until then
	last    atomic.Pointer[keySearch]
}

type keySource struct {
	name string
	credentials.Provider
}

// keySearch is the result of a search for a key.
type keySearch struct {
	source    string // that had the key; empty if none had one
	renewable bool   // the key expires, and the source has a new one
	// failures are no errors, so that a missing token file cannot look like a missing object.
	failures []string
}

const keyVariables = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"

func newKeyChain(transport http.RoundTripper) *keyChain {
	c := &keyChain{
		sources: []keySource{{keyVariables, &credentials.EnvAWS{}}, {"the AWS profile", &credentials.FileAWSCredentials{}}},
		client: &http.Client{
			Transport:     transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	c.last.Store(&keySearch{})
	role := func(name, endpoint string) {
		c.sources = append(c.sources, keySource{name, &credentials.IAM{Endpoint: strings.TrimRight(endpoint, "/")}})
	}
	switch { // in the order in which credentials.IAM chooses
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role(fmt.Sprintf("the role %q of AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE", os.Getenv("AWS_ROLE_ARN")), os.Getenv("AWS_ENDPOINT_URL_STS"))
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		role("the role of the container", "")
	case !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		role("the role of the machine", os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"))
	}
	return c
}

// RetrieveWithCredContext implements [credentials.Provider].
func (c *keyChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	own := *cc
	own.Client = c.client
	if c.last.Load().renewable {
		return c.renew(&own)
	}
	var search keySearch
	defer c.last.Store(&search)
	c.current = nil
	for _, source := range c.sources {
		key, err := source.RetrieveWithCredContext(&own)
		_, isProfile := source.Provider.(*credentials.FileAWSCredentials)
		switch {
		case isProfile && os.Getenv("AWS_PROFILE") == "" && os.IsNotExist(err):
			// Most machines have no profile. Unlike errors.Is, this does not match a missing login, whose error is wrapped.
		case err != nil:
			search.failures = append(search.failures, source.name+" failed: "+withoutLine(err))
		case key.AccessKeyID != "" && key.SecretAccessKey != "":
			c.current, c.key, search.source, search.renewable = source.Provider, key, source.name, !key.Expiration.IsZero()
			return key, nil
		case key.AccessKeyID != "" || key.SecretAccessKey != "": // the key of the next source is not the one that was meant
			search.failures = append(search.failures, "only one half of the key is in "+source.name)
			return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
		}
	}
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

// renew asks for the next key, some time before the present one expires. If that fails, the present one serves on.
func (c *keyChain) renew(cc *credentials.CredContext) (credentials.Value, error) {
	key, err := c.current.RetrieveWithCredContext(cc)
	switch left := time.Until(c.key.Expiration); {
	case err == nil:
		c.key = key
	case left > 0:
		c.rest = time.Now().Add(min(left, renewalRest))
	default:
		return credentials.Value{}, storeretry.Busy(fmt.Errorf("the key has expired, and %s failed to renew it: %s", c.last.Load().source, withoutLine(err)))
	}
	return c.key, nil
}

// renewalRest keeps each request from waiting for a source that is down.
const renewalRest = 10 * time.Second

// Retrieve implements [credentials.Provider].
func (c *keyChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(&credentials.CredContext{})
}

// IsExpired implements [credentials.Provider].
func (c *keyChain) IsExpired() bool {
	return c.current == nil || c.current.IsExpired() && !time.Now().Before(c.rest)
}

// withoutLine returns the text of an error without the broken line of a profile, which may have a secret.
func withoutLine(err error) string {
	if strings.Contains(err.Error(), "delimiter not found") {
		return `a line has no "="`
	}
	return err.Error()
}

// advice says what to check if the storage refuses a request.
func (s *keySearch) advice() string {
	failures := strings.Join(s.failures, "; ")
	switch {
	case s.source == "" && failures == "":
		return "there is no key; set " + keyVariables
	case s.source == "":
		return "there is no key: " + failures + "; repair that, or set " + keyVariables
	case failures == "":
		return "check " + s.source + ", and what that key may do"
	}
	return failures + "; so the key is from " + s.source + "; check what it may do"
}
