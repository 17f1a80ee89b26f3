package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/reprise-run/reprise/internal/storeretry"
)

const (
	connectionVariable = "AZURE_STORAGE_CONNECTION_STRING"
	accountVariable    = "AZURE_STORAGE_ACCOUNT"
	endpointVariable   = "AZURE_STORAGE_SERVICE_ENDPOINT"
	keyVariable        = "AZURE_STORAGE_KEY"
	sasVariable        = "AZURE_STORAGE_SAS_TOKEN"
)

var accountName = regexp.MustCompile(`^[a-z0-9]{3,24}$`)

// setting returns a variable without the line end that secrets often have.
func setting(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// newClient returns a client for a container in the account that the environment names, and what to check if
// access is refused. Its errors show no values, because a secret may stand in the wrong variable.
func newClient(name string, o *container.ClientOptions) (c *container.Client, check string, err error) {
	if text := setting(connectionVariable); text != "" {
		if c, err = container.NewClientFromConnectionString(text, name, o); err != nil {
			return nil, "", fmt.Errorf("%s: %w", connectionVariable, err)
		}
		if !isURL(c.URL()) {
			return nil, "", errors.New(connectionVariable + " has no valid endpoint")
		}
		return c, connectionVariable, nil
	}

	account := setting(accountVariable)
	if !accountName.MatchString(account) {
		return nil, "", fmt.Errorf("set %s to the name of a storage account (3 to 24 small letters and digits), or set %s", accountVariable, connectionVariable)
	}
	endpoint := cmp.Or(setting(endpointVariable), "https://"+account+".blob.core.windows.net")
	if !isURL(endpoint) || strings.ContainsAny(endpoint, "?#") {
		return nil, "", errors.New(endpointVariable + ": want a URL like https://ACCOUNT.blob.core.windows.net, without a query")
	}
	address := strings.TrimRight(endpoint, "/") + "/" + name

	if text := setting(keyVariable); text != "" {
		key, err := container.NewSharedKeyCredential(account, text)
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w", keyVariable, err)
		}
		c, err = container.NewClientWithSharedKeyCredential(address, key, o)
		return c, keyVariable, err
	}
	if sas := strings.TrimPrefix(setting(sasVariable), "?"); sas != "" {
		if query, err := url.ParseQuery(sas); err != nil || !query.Has("sig") || strings.Contains(sas, "://") {
			return nil, "", errors.New(sasVariable + ": want a token like sv=…&sig=…, without the URL")
		}
		c, err = container.NewClientWithNoCredential(address+"?"+sas, o)
		return c, "that " + sasVariable + " has not expired, and may read, write, delete and list", err
	}
	identity, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: o.ClientOptions})
	if err != nil {
		return nil, "", err
	}
	c, err = container.NewClient(address, &renewing{identity: identity}, o)
	return c, `that the identity has the role "Storage Blob Data Contributor"`, err
}

// renewing marks the errors of an identity as transient, once it has had a token.
type renewing struct {
	identity azcore.TokenCredential
	worked   atomic.Bool
}

// GetToken implements [azcore.TokenCredential].
func (r *renewing) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := r.identity.GetToken(ctx, o)
	if err == nil {
		r.worked.Store(true)
	} else if r.worked.Load() {
		err = storeretry.Busy(fmt.Errorf("renew the token: %w", err))
	}
	return token, err
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil
}
