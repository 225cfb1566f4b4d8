package objstore

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// maxListed limits the entries of one folder. A partition with the most slices that a manifest holds has 2.4 million.
const maxListed = 5_000_000

// s3 is a bucket in a store with the API of Amazon S3.
type s3 struct {
	location
	core *minio.Core
	keys *keyring

	isVersioned atomic.Bool
}

// KeepsVersions reports whether a Put has shown that the store keeps deleted objects as old versions.
func KeepsVersions(s Store) bool {
	bucket, isS3 := s.(*s3)
	return isS3 && bucket.isVersioned.Load()
}

func openS3(at location, o Options, transport http.RoundTripper) (Store, error) {
	keys, err := newKeyring(o, transport)
	if err != nil {
		return nil, err
	}
	// With a region the library does not ask for that of the bucket. It looks for no keys of its own.
	core, err := minio.NewCore(at.host, &minio.Options{
		Creds: credentials.New(signer{keys}), Secure: at.secure, Region: at.region, MaxRetries: 1,
		BucketLookup: bucketLookups[at.addressing],
		Transport:    confined{at: at, next: impatient{transport}},
	})
	if err != nil {
		return nil, errors.New("the endpoint in the URL of a bucket names no host")
	}
	core.SetS3EnableDualstack(strings.Contains(at.host, ".dualstack.")) // the library would always choose those hosts
	return &s3{location: at, core: core, keys: keys}, nil
}

var bucketLookups = map[string]minio.BucketLookupType{
	"": minio.BucketLookupAuto, virtualHost: minio.BucketLookupDNS, pathStyle: minio.BucketLookupPath,
}

// serverSide returns the encryption that each new object asks for, or nil.
func (s *s3) serverSide() encrypt.ServerSide {
	switch s.encryption {
	case sseS3:
		return encrypt.NewSSE()
	case sseKMS:
		kms, _ := encrypt.NewSSEKMS(s.kmsKeyID, nil) // only a context can be wrong
		return kms
	}
	return nil
}

// copyHeaders asks for the encryption of a copy, which does not inherit that of its source. The library passes over the
// encryption in the options of a copy.
func (s *s3) copyHeaders() map[string]string {
	header := http.Header{}
	if sse := s.serverSide(); sse != nil {
		sse.Marshal(header)
	}
	values := map[string]string{}
	for name := range header {
		values[name] = header.Get(name)
	}
	return values
}

// signer gives the library the current keys.
type signer struct{ keys *keyring }

func (s signer) Retrieve() (credentials.Value, error) {
	keys := s.keys.current.Load()
	return credentials.Value{
		AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		SignerType: credentials.SignatureV4,
	}, nil
}

func (s signer) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return s.Retrieve()
}

func (signer) IsExpired() bool { return true }

// do makes a request, unless its arguments are wrong. what begins its error.
func (s *s3) do(ctx context.Context, what string, wrong error, request func() error) error {
	if wrong != nil {
		return wrong
	}
	err := s.keys.renew(ctx)
	if err == nil {
		err = s.explain(request())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, cmp.Or(ctx.Err(), err))
	}
	return nil
}

var errNoETag = errors.New("the store has not confirmed the object with an ETag")

func (s *s3) Put(ctx context.Context, key string, content Content) error {
	err := s.do(ctx, "write "+key, checkKey(key), func() error {
		lent := &lentReader{reader: content.Reader, leftBytes: content.SizeBytes}
		sum := ""
		if !content.isSelfChecked {
			digest := content.Sum()
			sum = base64.StdEncoding.EncodeToString(digest[:])
		}
		opts := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.serverSide()}
		written, err := s.core.PutObject(ctx, s.bucket, s.prefix+key, lent, content.SizeBytes, sum, "", opts)
		if err == nil && written.ETag == "" {
			err = errNoETag
		}
		if written.VersionID != "" && written.VersionID != "null" {
			s.isVersioned.Store(true)
		}
		return cmp.Or(lent.takeBack(), err)
	})
	// A store that creates a bucket at its first write refuses keys which may not do that.
	if errors.Is(err, ErrRefused) && errors.Is(s.probe(ctx, key), ErrNoBucket) {
		return fmt.Errorf("write %s: %w", key, s.noBucket())
	}
	return err
}

// probe returns the error of a read, which may say more than that of a write.
func (s *s3) probe(ctx context.Context, key string) error {
	body, err := s.Get(ctx, key, 0, 1)
	if err != nil {
		return err
	}
	return body.Close()
}

func (s *s3) noBucket() error {
	return fmt.Errorf("%w: %s has none named %s", ErrNoBucket, s.host, s.bucket)
}

// lentReader is the content of a Put. net/http may go on reading that after it has returned an answer, and does not
// tell an error of the content from one of the connection.
type lentReader struct {
	mu        sync.Mutex
	reader    io.Reader // nil when it was taken back
	leftBytes int64
	err       error
}

func (l *lentReader) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reader == nil {
		return 0, io.ErrClosedPipe
	}
	n, err := l.reader.Read(p)
	l.leftBytes -= int64(n)
	ended := errors.Is(err, io.EOF)
	if l.leftBytes < 0 || ended && l.leftBytes > 0 {
		l.err = errChanged
	} else if err != nil && !ended {
		l.err = err
	}
	if l.err != nil {
		return 0, l.err
	}
	return n, err
}

// takeBack ends the reading, and returns the error of the content.
func (l *lentReader) takeBack() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reader = nil
	return l.err
}

func (s *s3) Get(ctx context.Context, key string, position, sizeBytes int64) (body io.ReadCloser, err error) {
	var opts minio.GetObjectOptions
	switch {
	case sizeBytes != ToEnd: // HTTP has no empty range
		opts.Set("Range", fmt.Sprintf("bytes=%d-%d", position, position+max(sizeBytes, 1)-1))
	case position > 0:
		opts.Set("Range", fmt.Sprintf("bytes=%d-", position))
	}
	err = s.do(ctx, "read "+key, checkKey(key), func() error {
		all, _, header, err := s.core.GetObject(ctx, s.bucket, s.prefix+key, opts)
		switch {
		case minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable: // the object ends before it
			body = http.NoBody
		case err != nil:
			return err
		case position > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", position)):
			all.Close()
			return errors.New("the store has not sent the range that was asked for")
		case sizeBytes == ToEnd:
			body = all
		default:
			body = readCloser{io.LimitReader(all, sizeBytes), all}
		}
		return nil
	})
	return body, err
}

func (s *s3) Copy(ctx context.Context, from, to string) error { return s.copyFrom(ctx, s, from, to) }

// sharesStoreWith reports whether the name of the other's bucket means the same here. AWS copies between its regions.
func (s *s3) sharesStoreWith(other *s3) bool {
	const aws = ".amazonaws.com"
	return s.host == other.host || s.host == "s3."+s.region+aws && other.host == "s3."+other.region+aws
}

func (s *s3) copyFrom(ctx context.Context, source *s3, from, to string) error {
	return s.do(ctx, "copy "+from, cmp.Or(checkKey(from), checkKey(to)), func() error {
		copied, err := s.core.CopyObject(ctx, source.bucket, source.prefix+from, s.bucket, s.prefix+to, s.copyHeaders(),
			minio.CopySrcOptions{}, minio.PutObjectOptions{})
		if err == nil && copied.ETag == "" { // S3 sends the status 200 first, and an error of the copy after that
			return busy{errNoETag}
		}
		if minio.ToErrorResponse(err).Code == minio.InvalidArgument { // SeaweedFS says so if the source is missing
			return cmp.Or(source.probe(ctx, from), err)
		}
		return err
	})
}

func (s *s3) List(ctx context.Context, folder string) (entries []Entry, err error) {
	opts := minio.ListObjectsOptions{Prefix: s.prefix + folder, FetchOwner: new(false)}
	err = s.do(ctx, "list "+cmp.Or(folder, "the bucket"), checkFolder(folder), func() error {
		for object := range s.core.ListObjectsIter(ctx, s.bucket, opts) {
			if object.Err != nil {
				return object.Err
			}
			if len(entries) == maxListed {
				return fmt.Errorf("it has more than %d entries", maxListed)
			}
			// Some tools write an object with the name of the folder.
			if name, within := strings.CutPrefix(object.Key, opts.Prefix); within && name != "" {
				entries = append(entries, Entry{Name: name, SizeBytes: object.Size, Modified: object.LastModified})
			}
		}
		return ctx.Err() // the library then ends the listing as if it were whole
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(entries, byName)
	return slices.CompactFunc(entries, func(a, b Entry) bool { return a.Name == b.Name }), nil
}

func (s *s3) Delete(ctx context.Context, key string) error {
	err := s.do(ctx, "delete "+key, checkDeleted(key), func() error {
		return s.core.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// deleteBatch returns the keys whose deletion the store has not confirmed. S3 answers 200 also if some have failed, and other
// stores lack the request, and say so in many ways. A request for each key then does the work, or gets the reason.
func (s *s3) deleteBatch(ctx context.Context, keys []string) (left []string, err error) {
	if s.host == "storage.googleapis.com" { // there the library would delete one after the other
		return keys, nil
	}
	objects := make([]minio.ObjectInfo, len(keys))
	for i, key := range keys {
		if err := checkDeleted(key); err != nil {
			return nil, err
		}
		objects[i].Key = s.prefix + key
	}
	isDeleted := make(map[string]bool, len(keys))
	err = s.do(ctx, "delete "+keys[0]+" and others", nil, func() error {
		results, err := s.core.RemoveObjectsWithIter(ctx, s.bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
		if err != nil {
			return err
		}
		for result := range results {
			if result.Err == nil {
				isDeleted[result.ObjectName] = true
			} else {
				err = result.Err
			}
		}
		return err
	})
	if IsPassing(err) && len(isDeleted) == 0 {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return isDeleted[s.prefix+key] }), nil
}

// busy is an answer after which the same request may succeed. It keeps the store's words.
type busy struct{ error }

func (b busy) Unwrap() []error { return []error{b.error, ErrBusy} }

var busyStatuses = []int{
	http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway,
	http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// Codes with which stores say the same as with the status 403, 507, or 503.
var (
	refusals = []string{"ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId"}
	fullness = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull"}
	busyness = []string{"SlowDown", "InternalError", "ServiceUnavailable", "RequestTimeout", "OperationAborted", "KMS.ThrottlingException"}
)

// explain turns an error of the library into one for an operator.
func (s *s3) explain(err error) error {
	var failed *url.Error
	if errors.As(err, &failed) {
		return fmt.Errorf("%s: %w", s.host, failed.Err)
	}
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return err
	}
	status := answer.StatusCode
	ofS3 := answer.XMLName.Local != "" // otherwise the library has guessed the code from the status
	said := fmt.Sprintf("%.64q", answer.Code)
	if ofS3 && answer.Message != "" { // AWS names the missing permission after two long ARNs
		said += fmt.Sprintf(": %.400q", s.keys.hide(answer.Message))
	}
	switch {
	case ofS3 && answer.Code == minio.NoSuchKey:
		return ErrNotFound
	case ofS3 && answer.Code == minio.NoSuchBucket:
		return s.noBucket()
	case answer.Code == "RequestTimeTooSkewed":
		return errors.New("the clocks of this machine and of the store differ too much")
	case answer.Region != "" && answer.Region != s.region && status < http.StatusForbidden:
		return fmt.Errorf("the bucket is in the region %.64q; put that into its URL", answer.Region)
	case status == http.StatusInsufficientStorage || slices.Contains(fullness, answer.Code):
		return fmt.Errorf("%w (%s)", ErrFull, said)
	case status == http.StatusForbidden || status == http.StatusUnauthorized || slices.Contains(refusals, answer.Code):
		return fmt.Errorf("%w (%s); check the keys, their permissions, and whether the bucket demands encryption", ErrRefused, said)
	case !ofS3 && status >= http.StatusMultipleChoices:
		err = fmt.Errorf("%s answers %d %s, without an error of S3", s.host, status, http.StatusText(status))
	default:
		err = fmt.Errorf("the store answers %s", said)
	}
	if slices.Contains(busyStatuses, status) || slices.Contains(busyness, answer.Code) {
		return busy{err}
	}
	return err
}
