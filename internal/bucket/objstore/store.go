package objstore

import (
	"bytes"
	"context"
	"crypto/md5" // S3 asks for it, against damage on the way
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"
)

// ErrNotFound is the error for an object that does not exist.
var ErrNotFound = errors.New("no such object")

// The reasons for which a whole store fails.
var (
	ErrNoBucket = errors.New("the bucket does not exist")
	ErrRefused  = errors.New("the store refuses the request")
	ErrFull     = errors.New("the store is full")
	ErrNoAnswer = errors.New("the store does not answer")
	ErrBusy     = errors.New("the store is busy")
)

// ErrTooLarge is the error of ReadAll for an object above its limit.
var ErrTooLarge = errors.New("the object is larger than any that Tidemark writes")

// Store is a bucket. Keys are relative to its URL. A folder is "" or ends with a slash. A Store is safe for concurrent
// use.
type Store interface {
	// Put writes an object, and replaces one of the same key. It fails if the content does not have its size or MD5.
	Put(ctx context.Context, key string, content Content) error
	// Get reads sizeBytes from position on, or with ToEnd all that follows. The result is shorter if the object is.
	Get(ctx context.Context, key string, position, sizeBytes int64) (io.ReadCloser, error)
	// Copy copies an object within the bucket.
	Copy(ctx context.Context, from, to string) error
	// List returns the objects and folders right within a folder, in the order of their names.
	List(ctx context.Context, folder string) ([]Entry, error)
	// Delete removes an object or an empty folder. It is no error if there is none. It leaves a folder that is not
	// empty, with or without an error.
	Delete(ctx context.Context, key string) error
}

// checkKey refuses a name that would lead out of the bucket, or mean something else in another store.
func checkKey(key string) error {
	if key == "." || !fs.ValidPath(key) {
		return fmt.Errorf("%q is no key of an object", key)
	}
	return nil
}

func checkFolder(folder string) error {
	if key, ok := strings.CutSuffix(folder, "/"); folder != "" && (!ok || checkKey(key) != nil) {
		return fmt.Errorf("%q is no name of a folder", folder)
	}
	return nil
}

// checkDeleted refuses what is neither an object nor a folder below the bucket.
func checkDeleted(key string) error { return checkKey(strings.TrimSuffix(key, "/")) }

// ToEnd is a size for Get.
const ToEnd int64 = -1

// Content is the content of an object.
type Content struct {
	Reader    io.Reader
	SizeBytes int64
	// MD5 is unset in the result of InMemory. Stores ask Sum.
	MD5 [md5.Size]byte

	parts         [][]byte
	isSelfChecked bool
}

// InMemory returns some bytes as one Content. They cannot change while they are sent, so only a store that sends them over
// the network spends the time for their MD5.
func InMemory(parts ...[]byte) Content {
	c := Content{parts: parts}
	readers := make([]io.Reader, len(parts))
	for i, part := range parts {
		readers[i] = bytes.NewReader(part)
		c.SizeBytes += int64(len(part))
	}
	c.Reader = io.MultiReader(readers...)
	return c
}

// SelfChecked is InMemory for bytes whose readers verify them. No store spends the time for their MD5.
func SelfChecked(b []byte) Content {
	c := InMemory(b)
	c.isSelfChecked = true
	return c
}

// Sum returns the MD5 of the content.
func (c Content) Sum() [md5.Size]byte {
	if c.parts == nil {
		return c.MD5
	}
	sum := md5.New()
	for _, part := range c.parts {
		sum.Write(part)
	}
	return [md5.Size]byte(sum.Sum(nil))
}

var errChanged = errors.New("the content has changed while it was sent")

type readCloser struct {
	io.Reader
	io.Closer
}

// Bytes returns b as a Content.
func Bytes(b []byte) Content {
	return Content{Reader: bytes.NewReader(b), SizeBytes: int64(len(b)), MD5: md5.Sum(b)}
}

// Entry is a line of a listing.
type Entry struct {
	// Name is relative to the folder that was listed. That of a folder ends with a slash.
	Name      string
	SizeBytes int64
	Modified  time.Time
}

func byName(a, b Entry) int { return strings.Compare(a.Name, b.Name) }

// IsFolder reports whether the entry is no object.
func (e Entry) IsFolder() bool { return strings.HasSuffix(e.Name, "/") }

// Names returns the names in a folder.
func Names(ctx context.Context, s Store, folder string) ([]string, error) {
	entries, err := s.List(ctx, folder)
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name
	}
	return names, err
}

// ReadAll returns an object of at most limitBytes.
func ReadAll(ctx context.Context, s Store, key string, limitBytes int64) ([]byte, error) {
	body, err := s.Get(ctx, key, 0, ToEnd)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	b, err := io.ReadAll(io.LimitReader(body, limitBytes+1))
	if err == nil && int64(len(b)) > limitBytes {
		err = ErrTooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", key, err)
	}
	return b, nil
}

// Failing returns a store whose requests all fail with err. A broker has one while it cannot open its own.
func Failing(err error) Store { return failing{err} }

type failing struct{ err error }

func (f failing) Put(context.Context, string, Content) error { return f.err }

func (f failing) Get(context.Context, string, int64, int64) (io.ReadCloser, error) { return nil, f.err }

func (f failing) Copy(context.Context, string, string) error { return f.err }

func (f failing) List(context.Context, string) ([]Entry, error) { return nil, f.err }

func (f failing) Delete(context.Context, string) error { return f.err }
