package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/internal/storeretry"
)

// Scheme begins all addresses that [Open] takes.
const Scheme = "azblob://"

// ErrAddress: the address, or one of the variables for the account, is wrong.
var ErrAddress = errors.New("wrong address of Azure storage")

var containerName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)

// Store is a [backup.Store] in a container. It retries transient errors for ten minutes, and is safe for concurrent use.
type Store struct {
	client *container.Client
	url    string // of the container, without a signature
	folder string // empty, or ends with a slash
	check  string // what to check if access is refused
	retry  storeretry.Retrier
}

var _ backup.Store = (*Store)(nil)

// Open returns the store at an address like azblob://CONTAINER/FOLDER. The folder can be left out, and is cleaned
// like a path. Open does not connect; the container must exist when the store is used. Error: [ErrAddress].
func Open(address string) (*Store, error) {
	return open(address, &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext, MaxIdleConnsPerHost: 16,
		// Azure's services for identities may renegotiate, so the SDK's own transport allows that, too.
		TLSClientConfig: &tls.Config{Renegotiation: tls.RenegotiateFreelyAsClient},
	})
}

func open(address string, network *http.Transport) (*Store, error) {
	if strings.Contains(address, "?") {
		return nil, fmt.Errorf("%w: it cannot have a query; put a signature into %s", ErrAddress, sasVariable)
	}
	rest, ok := strings.CutPrefix(address, Scheme)
	name, folder, _ := strings.Cut(rest, "/")
	// Azure turns a backslash into a slash, so a list would not find what was written.
	if !ok || len(name) < 3 || len(name) > 63 || !containerName.MatchString(name) || strings.Contains(folder, `\`) {
		return nil, fmt.Errorf("%w: %q: want azblob://CONTAINER or azblob://CONTAINER/FOLDER, and the account in %s", ErrAddress, address, accountVariable)
	}
	storeretry.EndSilence(network)
	client, check, err := newClient(name, &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Transport: &http.Client{Transport: network}, Telemetry: policy.TelemetryOptions{Disabled: true},
	}})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	s := &Store{client: client, check: check, folder: strings.TrimLeft(path.Clean("/"+folder)+"/", "/")}
	s.url, _, _ = strings.Cut(client.URL(), "?")
	return s, nil
}

// Put implements [backup.Store].
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	return s.retry.Do(ctx, func() error { return s.put(ctx, name, data) })
}

func (s *Store) put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data) // the storage refuses what arrives damaged
	_, err := s.client.NewBlockBlobClient(s.folder+name).Upload(ctx, streaming.NopCloser(bytes.NewReader(data)),
		&blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum[:])})
	return s.explain(err)
}

// Get implements [backup.Store].
func (s *Store) Get(ctx context.Context, name string, offset, size int64) (data []byte, err error) {
	err = s.retry.Do(ctx, func() (err error) {
		data, err = s.get(ctx, name, offset, size)
		return err
	})
	return data, err
}

func (s *Store) get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	answer, err := s.client.NewBlobClient(s.folder+name).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: offset, Count: size}})
	if refusal, ok := errors.AsType[*azcore.ResponseError](err); ok && refusal.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return nil, nil // it ends before offset
	}
	if bloberror.HasCode(err, bloberror.BlobNotFound) {
		return nil, fs.ErrNotExist
	}
	if err != nil {
		return nil, s.explain(err)
	}
	body := answer.NewRetryReader(ctx, nil) // goes on if the connection breaks
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, size)) // to the SDK, a size of 0 means all
	if _, refused := errors.AsType[*azcore.ResponseError](err); err != nil && !refused {
		return nil, storeretry.Busy(s.explain(err))
	}
	return data, s.explain(err)
}

// List implements [backup.Store].
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[backup.Object, error] {
	return storeretry.List(ctx, &s.retry, s.list(ctx, prefix), func(o backup.Object) string { return o.Name })
}

func (s *Store) list(ctx context.Context, prefix string) iter.Seq2[backup.Object, error] {
	prefix = s.folder + prefix
	return func(yield func(backup.Object, error) bool) {
		pages := s.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix, Include: container.ListBlobsInclude{Metadata: true}})
		for pages.More() {
			page, err := pages.NextPage(ctx)
			if err == nil && page.Segment == nil { // the SDK takes any document for a list, also a login page
				err = fmt.Errorf("%s sent no list of blobs; check the endpoint", s.url)
			}
			if err != nil {
				yield(backup.Object{}, s.explain(err))
				return
			}
			for _, b := range page.Segment.BlobItems {
				switch p := b.Properties; {
				case b.Name == nil || !strings.HasPrefix(*b.Name, prefix) || p == nil || p.ContentLength == nil || p.LastModified == nil:
					yield(backup.Object{}, fmt.Errorf("%s sent a wrong entry among the blobs that begin with %q", s.url, prefix))
					return
				case isFolder(b):
				case !yield(backup.Object{Name: (*b.Name)[len(s.folder):], Size: *p.ContentLength, Modified: *p.LastModified}, nil):
					return
				}
			}
		}
	}
}

// isFolder reports whether a blob stands for a folder. An account with a hierarchical namespace lists those.
func isFolder(b *container.BlobItem) bool {
	mark := b.Metadata["hdi_isfolder"]
	return mark != nil && *mark == "true" || strings.HasSuffix(*b.Name, "/")
}

// Delete implements [backup.Store].
func (s *Store) Delete(ctx context.Context, name string) error {
	return s.retry.Do(ctx, func() error { return s.delete(ctx, name) })
}

func (s *Store) delete(ctx context.Context, name string) error {
	_, err := s.client.NewBlobClient(s.folder+name).Delete(ctx, nil)
	if bloberror.HasCode(err, bloberror.BlobNotFound) {
		return nil
	}
	return s.explain(err)
}

// explain says in one line what to do about an error of the storage. The SDK's own texts have the whole answer, or
// the URL with its signature.
func (s *Store) explain(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		address, _, _ := strings.Cut(failed.URL, "?")
		return &url.Error{Op: failed.Op, URL: address, Err: failed.Err}
	}
	answer, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		return err
	}
	advice := ""
	switch code := bloberror.Code(answer.ErrorCode); {
	case code == bloberror.BlobImmutableDueToPolicy, code == "BlobImmutableDueToLegalHold":
		return fmt.Errorf("%w: %s answers %q%s", backup.ErrImmutable, s.url, code, messageOf(answer))
	case code == bloberror.ContainerNotFound:
		advice = "; create the container first"
	case code == bloberror.BlobArchived:
		advice = "; move the blobs out of the archive tier"
	case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		advice = "; check the firewall of the account, and " + s.check
	}
	err = fmt.Errorf("%s answers %d %q%s%s", s.url, answer.StatusCode, answer.ErrorCode, messageOf(answer), advice)
	return storeretry.Answer(err, answer.StatusCode, answer.ErrorCode != "")
}

// messageOf returns a colon and the first line of the message in an answer, if it has one. Its other parts may repeat
// the signature.
func messageOf(answer *azcore.ResponseError) string {
	var document struct{ Message string }
	body, err := runtime.Payload(answer.RawResponse)
	if err != nil || xml.Unmarshal(body, &document) != nil || document.Message == "" {
		return "" // the status and the code remain
	}
	line, _, _ := strings.Cut(document.Message, "\n")
	return fmt.Sprintf(": %.300s", strings.TrimSuffix(strings.TrimSpace(line), "."))
}
