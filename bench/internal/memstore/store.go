package memstore

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Model is how a store behaves. The zero value answers at once, and never fails.
type Model struct {
	// Delay returns how long a request with an HTTP method takes.
	Delay func(method string) time.Duration
	// StreamBytesPerSecond limits each download.
	StreamBytesPerSecond int64
	// BusyEvery is the number of requests of which one gets 503.
	BusyEvery int64
	// Keep is the time after which an uploaded object is deleted. Its memory is reused, which saves page faults, and
	// corrupts a download that is still in progress.
	Keep time.Duration
}

// Store is one bucket.
type Store struct {
	// Puts and Gets count uploads and downloads as they arrive.
	Puts, Gets atomic.Int64
	// SentBytes counts what reads have got, and SliceBytes the tiered records among that.
	SentBytes, SliceBytes atomic.Int64

	endpoint string
	model    atomic.Pointer[Model]
	requests atomic.Int64
	buffers  memory.Pool

	mu      sync.Mutex
	objects map[string]storedObject
}

type storedObject struct {
	data    []byte
	written time.Time
}

// Start serves an empty store until the benchmark ends, and puts its keys into the environment.
func Start(b *testing.B) *Store {
	s := &Store{objects: map[string]storedObject{}}
	s.Behave(Model{})
	server := httptest.NewServer(s)
	b.Cleanup(server.Close)
	s.endpoint = server.URL
	b.Setenv("AWS_ACCESS_KEY_ID", "bench")
	b.Setenv("AWS_SECRET_ACCESS_KEY", "bench-secret")
	b.Setenv("AWS_SESSION_TOKEN", "")
	return s
}

// Behave applies a model to the requests that arrive from now on.
func (s *Store) Behave(m Model) { s.model.Store(&m) }

// URL returns the address of the bucket.
func (s *Store) URL() string { return "s3://bench?endpoint=" + s.endpoint }

// Settings returns more, and the settings that give a node this bucket.
func (s *Store) Settings(more ...string) []string {
	return append(more, "remote.log.storage.url="+s.URL(), "remote.log.storage.access.key=bench", "remote.log.storage.secret.key=bench-secret")
}

// Put stores an object without a request.
func (s *Store) Put(key string, data []byte, written time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = storedObject{data, written}
}

func (s *Store) get(key string) (storedObject, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, exists := s.objects[key]
	return o, exists
}

// Remove deletes an object without a request.
func (s *Store) Remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
}

// Find returns keys in their order, and the size of their objects.
func (s *Store) Find(prefix, suffix string) (keys []string, sizeBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, o := range s.objects {
		if strings.HasPrefix(key, prefix) && strings.HasSuffix(key, suffix) {
			keys = append(keys, key)
			sizeBytes += int64(len(o.data))
		}
	}
	slices.Sort(keys)
	return keys, sizeBytes
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

// ServeHTTP implements http.Handler.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key, m := strings.TrimPrefix(r.URL.Path, "/bench/"), s.model.Load()
	body := s.buffers.Get(int(max(r.ContentLength, 0)))
	_, err := io.ReadFull(r.Body, body.B)
	if r.Method == http.MethodPut {
		s.Puts.Add(1)
	} else if r.Method == http.MethodGet && key != "" {
		s.Gets.Add(1)
	}
	if m.Delay != nil {
		_ = wait.Sleep(r.Context(), m.Delay(r.Method)) // a request that the client has given up still takes effect
	}
	w.Header().Set("ETag", `"0"`)
	w.Header().Set("Content-Type", "application/xml")
	_, copied, _ := strings.Cut(r.Header.Get("X-Amz-Copy-Source"), "bench/")
	o, exists := s.get(cmp.Or(copied, key))
	switch {
	case err != nil || m.BusyEvery > 0 && s.requests.Add(1)%m.BusyEvery == 0:
		refuse(w, http.StatusServiceUnavailable, "SlowDown")
	case r.Method == http.MethodPost:
		s.removeBatch(w, body.B)
	case r.Method == http.MethodDelete:
		s.Remove(key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut && copied == "":
		s.Put(key, body.B, time.Now())
		if m.Keep > 0 {
			time.AfterFunc(m.Keep, func() {
				s.Remove(key)
				s.buffers.Put(body)
			})
		}
	case key == "":
		s.list(w, r.FormValue("prefix"), r.FormValue("continuation-token"))
	case !exists:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case copied != "":
		s.Put(key, o.data, time.Now())
		fmt.Fprint(w, `<CopyObjectResult><ETag>"0"</ETag></CopyObjectResult>`)
	default:
		s.send(w, r, o, m.StreamBytesPerSecond)
	}
}

func (s *Store) removeBatch(w io.Writer, body []byte) {
	var asked struct {
		Keys []string `xml:"Object>Key"`
	}
	_ = xml.Unmarshal(body, &asked) // then no deletion is confirmed
	fmt.Fprint(w, "<DeleteResult>")
	for _, key := range asked.Keys {
		s.Remove(key)
		fmt.Fprintf(w, "<Deleted><Key>%s</Key></Deleted>", key)
	}
	fmt.Fprint(w, "</DeleteResult>")
}

func (s *Store) list(w io.Writer, prefix, after string) {
	const pageKeys = 1000
	names, _ := s.Find(prefix, "")
	for i, key := range names {
		names[i] = prefix + strings.SplitAfterN(key[len(prefix):], "/", 2)[0]
	}
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name <= after })
	fmt.Fprint(w, "<ListBucketResult>")
	if len(names) > pageKeys {
		names = names[:pageKeys]
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", names[pageKeys-1])
	}
	for _, name := range names {
		if o, exists := s.get(name); exists {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>",
				name, len(o.data), o.written.UTC().Format(time.RFC3339))
		} else if strings.HasSuffix(name, "/") {
			fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>", name)
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func (s *Store) send(w http.ResponseWriter, r *http.Request, o storedObject, bytesPerSecond int64) {
	first, last, status := 0, len(o.data)-1, http.StatusOK
	if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); n > 0 {
		last = min(last, len(o.data)-1)
		status = http.StatusPartialContent
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, len(o.data)))
	}
	data := o.data[min(first, last+1) : last+1]
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.Header().Set("Last-Modified", o.written.UTC().Format(http.TimeFormat))
	w.WriteHeader(status)
	due := time.Now()
	for part := range slices.Chunk(data, 512<<10) {
		if bytesPerSecond > 0 {
			due = due.Add(time.Duration(len(part)) * time.Second / time.Duration(bytesPerSecond))
			_ = wait.Sleep(r.Context(), time.Until(due)) // the write then fails
		}
		s.SentBytes.Add(int64(len(part)))
		if strings.HasSuffix(r.URL.Path, tier.LogSuffix) {
			s.SliceBytes.Add(int64(len(part)))
		}
		if _, err := w.Write(part); err != nil {
			return
		}
	}
}
