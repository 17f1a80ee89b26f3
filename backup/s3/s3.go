package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/internal/storeretry"
)

// Scheme begins all addresses that [Open] takes.
const Scheme = "s3://"

// ErrAddress: the address, AWS_ENDPOINT_URL or AWS_S3_ADDRESSING_STYLE is wrong.
var ErrAddress = errors.New("wrong address of S3 storage")

// Store is a [backup.Store] in a bucket. It retries transient errors for ten minutes, and is safe for concurrent use.
type Store struct {
	client   *minio.Core
	endpoint endpoint
	keys     *keyChain
	signing  *credentials.Credentials // caches the key of keys
	bucket   string
	folders  *[]string              // that the address can mean; see parseAddress. A pointer keeps Store comparable.
	chosen   atomic.Pointer[string] // one of them; nil until the first use
	retry    storeretry.Retrier
}

var _ backup.Store = (*Store)(nil)

// Open returns the store at an address like s3://BUCKET/FOLDER. The folder can be left out. Open does
// not connect; the bucket must exist when the store is used. Error: [ErrAddress].
//
// A folder with "//", "." or ".." is cleaned like a path, unless there are objects under that very name.
func Open(address string) (*Store, error) { return open(address, minio.DefaultTransport) }

func open(address string, newTransport func(secure bool) (*http.Transport, error)) (*Store, error) {
	bucket, folders, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	e, err := endpointOf(bucket)
	if err != nil {
		return nil, err
	}
	style, err := addressingStyle(e)
	if err != nil {
		return nil, err
	}
	secure := e.scheme == "https"
	network, err := newTransport(secure)
	if err != nil {
		return nil, err
	}
	storeretry.EndSilence(network)
	keys := newKeyChain(network)
	cached := credentials.New(keys)
	client, err := minio.NewCore(e.host, &minio.Options{
		Secure:       secure,
		Region:       cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Creds:        cached,
		BucketLookup: style,
		Transport:    &transport{next: network, endpoint: e, keys: cached},
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	return &Store{client: client, endpoint: e, keys: keys, signing: cached, bucket: bucket, folders: &folders}, nil
}

// folder returns what stands before all names: the first of the folders that has objects, or else the
// clean one.
func (s *Store) folder(ctx context.Context) (string, error) {
	folders := *s.folders
	if len(folders) == 1 {
		return folders[0], nil
	}
	if chosen := s.chosen.Load(); chosen != nil {
		return *chosen, nil
	}
	var folder string
	for i := range folders {
		folder = folders[i]
		first, err := s.firstKey(ctx, folder)
		odd := i < len(folders)-1
		if odd && minio.ToErrorResponse(err).StatusCode == http.StatusBadRequest { // the storage has no such names
			continue
		}
		if err != nil {
			return "", s.explain(err)
		}
		if first != "" && strings.HasPrefix(first, folder) {
			break
		}
	}
	s.chosen.CompareAndSwap(nil, &folder)
	return *s.chosen.Load(), nil
}

// Put implements [backup.Store].
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	return s.retry.Do(ctx, func() error { return s.put(ctx, name, data) })
}

func (s *Store) put(ctx context.Context, name string, data []byte) error {
	folder, err := s.folder(ctx)
	if err != nil {
		return err
	}
	_, err = s.client.Client.PutObject(ctx, s.bucket, folder+name, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{
		SendContentMd5:   true, // the storage refuses what arrives damaged
		DisableMultipart: true, // parts of a broken upload would stay, and cost money
		ContentType:      "application/octet-stream",
		// Signed chunks depend on the signature of the request, which the transport replaces.
		DisableContentSha256: s.endpoint.path != "",
	})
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
	folder, err := s.folder(ctx)
	if err != nil {
		return nil, err
	}
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+size-1); err != nil {
		return nil, err
	}
	body, _, _, err := s.client.GetObject(ctx, s.bucket, folder+name, o)
	switch answer := minio.ToErrorResponse(err); {
	case answer.StatusCode == http.StatusRequestedRangeNotSatisfiable: // it ends before offset
		return nil, nil
	case answer.Code == minio.NoSuchKey:
		return nil, fs.ErrNotExist
	case err != nil:
		return nil, s.explain(err)
	}
	data, err := io.ReadAll(body)
	if err := errors.Join(err, body.Close()); err != nil {
		return nil, storeretry.Busy(err)
	}
	return data, nil
}

// List implements [backup.Store].
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[backup.Object, error] {
	return storeretry.List(ctx, &s.retry, s.list(ctx, prefix), func(o backup.Object) string { return o.Name })
}

func (s *Store) list(ctx context.Context, prefix string) iter.Seq2[backup.Object, error] {
	return func(yield func(backup.Object, error) bool) {
		folder, err := s.folder(ctx)
		if err != nil {
			yield(backup.Object{}, err)
			return
		}
		for o, err := range s.objects(ctx, folder+prefix) {
			if err == nil && !strings.HasPrefix(o.Key, folder+prefix) {
				err = fmt.Errorf("the storage lists %q among the names that begin with %q", o.Key, folder+prefix)
			}
			if err != nil {
				yield(backup.Object{}, s.explain(err))
				return
			}
			if !yield(backup.Object{Name: o.Key[len(folder):], Size: o.Size, Modified: o.LastModified}, nil) {
				return
			}
		}
	}
}

// objects lists what the storage has under a prefix. The list is complete, or ends with an error.
func (s *Store) objects(ctx context.Context, prefix string) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		ctx, cancel := context.WithCancel(ctx) // ends what the library does in the background
		defer cancel()
		for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
			if strings.HasSuffix(o.Key, "/") { // a folder that somebody made in a web console
				continue
			}
			if !yield(o, o.Err) || o.Err != nil {
				return
			}
		}
		if err := ctx.Err(); err != nil { // the library just ends the list
			yield(minio.ObjectInfo{}, err)
		}
	}
}

// firstKey returns the first key that the storage lists for a prefix; empty if there is none.
func (s *Store) firstKey(ctx context.Context, prefix string) (string, error) {
	for o, err := range s.objects(ctx, prefix) {
		return o.Key, err
	}
	return "", nil
}

// Delete implements [backup.Store].
func (s *Store) Delete(ctx context.Context, name string) error {
	return s.retry.Do(ctx, func() error { return s.delete(ctx, name) })
}

func (s *Store) delete(ctx context.Context, name string) error {
	folder, err := s.folder(ctx)
	if err != nil {
		return err
	}
	err = s.client.RemoveObject(ctx, s.bucket, folder+name, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
		// Google Cloud Storage answers so if the object is missing. But so does a gateway that does
		// not know the bucket or the method, and the library gives that the same code.
		if first, listErr := s.firstKey(ctx, folder+name); first != folder+name {
			return s.explain(listErr)
		}
		return fmt.Errorf("the storage answers 404, but still has the object; check that %s allows DELETE: %w", s.endpoint, err)
	}
	return s.explain(err)
}

// explain says what to do about an error of the storage, and marks a transient one.
func (s *Store) explain(err error) error {
	answer, key := minio.ToErrorResponse(err), s.keys.last.Load()
	switch code := answer.Code; {
	// Of Google, Cloudflare, Oracle and Alibaba. Amazon's Object Lock refuses nothing: it keeps the object as an old version.
	case code == "RetentionPolicyNotMet", code == "ObjectUnderActiveHold", code == "ObjectLockedByBucketPolicy",
		code == "RetentionRuleViolation", code == "FileImmutable":
		return fmt.Errorf("%w: %w", backup.ErrImmutable, err)
	case code == "SlowDown", code == "RequestTimeout", code == "OperationAborted", answer.StatusCode == http.StatusTooManyRequests:
		return storeretry.Busy(fmt.Errorf("%s answers %d %q: %w", s.endpoint, answer.StatusCode, code, err))
	case code == "ExpiredToken" && key.renewable: // it expired on the way, or by the clock of the storage
		s.signing.Expire()
		return storeretry.Busy(fmt.Errorf("the key from %s has expired: %w", key.source, err))
	case code == "PathStyleDomainForbidden", code == "SecondLevelDomainForbidden":
		return fmt.Errorf("the storage wants the bucket in the host name; set AWS_S3_ADDRESSING_STYLE=virtual: %w", err)
	case answer.StatusCode == http.StatusNotFound && s.endpoint.path != "":
		return fmt.Errorf("there is no bucket %q at %s; create it first, or check the path of that endpoint: %w", s.bucket, s.endpoint, err)
	case code == minio.NoSuchBucket:
		return fmt.Errorf("there is no bucket %q; create it first: %w", s.bucket, err)
	case code == minio.AccessDenied, code == "InvalidAccessKeyId", code == "SignatureDoesNotMatch", code == "ExpiredToken", code == "InvalidToken",
		key.source == "" && answer.StatusCode/100 == 4: // vendors refuse a request without a key in many ways
		return fmt.Errorf("the storage refuses access to bucket %q; %s: %w", s.bucket, key.advice(), err)
	}
	// If an answer has no code, the library puts its status there.
	return storeretry.Answer(err, answer.StatusCode, !strings.HasPrefix(answer.Code, strconv.Itoa(answer.StatusCode)))
}
