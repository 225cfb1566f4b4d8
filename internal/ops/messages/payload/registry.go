package payload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	maxSchemas    = 1000
	maxReferences = 100 // schemas that one schema refers to, also indirectly
	maxNesting    = 16  // of a Protobuf message within others
	loadTimeout   = 3 * time.Second
	retryAfter    = 30 * time.Second
)

// Registry returns a client for the schema registry at one of the addresses, or nil if there
// is none. An address may have a user and a password.
func Registry(addresses []string) (*sr.Client, error) {
	if len(addresses) == 0 {
		return nil, nil
	}
	var urls []string
	opts := []sr.ClientOpt{sr.UserAgent("tidemark")}
	for _, a := range addresses {
		u, err := url.Parse(a)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("%q is not an address such as http://localhost:8081", a)
		}
		if u.User != nil {
			password, _ := u.User.Password()
			opts = append(opts, sr.BasicAuth(u.User.Username(), password))
			u.User = nil
		}
		urls = append(urls, u.String())
	}
	return sr.NewClient(append(opts, sr.URLs(urls...))...)
}

// registry keeps compiled schemas.
type registry struct {
	cl *sr.Client

	mu    sync.Mutex
	known map[int]*schema
}

// schema is a compiled schema of one of three types.
type schema struct {
	loaded chan struct{} // closed when the fields below are set

	kind string
	avro *avro.Schema
	file protoreflect.FileDescriptor
	err  error
	at   time.Time
}

// decode decodes data that starts with the id of a schema.
func (r *registry) decode(ctx context.Context, b []byte) View {
	var header sr.ConfluentHeader
	id, rest, err := header.DecodeID(b)
	if err != nil {
		return View{Problem: err.Error()}
	}
	s := r.schema(ctx, id)
	if s.err != nil {
		return View{Schema: id, Problem: fmt.Sprintf("schema %d: %v", id, s.err)}
	}
	text, err := s.text(rest)
	if err != nil {
		return View{Schema: id, Problem: fmt.Sprintf("does not fit schema %d: %v", id, err)}
	}
	return View{Kind: s.kind, Text: text, Schema: id}
}

func (s *schema) text(b []byte) (string, error) {
	var out []byte
	switch s.kind {
	case Avro:
		var v any
		if _, err := s.avro.Decode(b, &v); err != nil {
			return "", err
		}
		var err error
		if out, err = s.avro.EncodeJSON(v); err != nil {
			return "", err
		}
	case Protobuf:
		var header sr.ConfluentHeader
		index, rest, err := header.DecodeIndex(b, maxNesting)
		if err != nil {
			return "", err
		}
		kind, err := message(s.file, index)
		if err != nil {
			return "", err
		}
		m := dynamicpb.NewMessage(kind)
		if err := proto.Unmarshal(rest, m); err != nil {
			return "", err
		}
		if out, err = protojson.Marshal(m); err != nil {
			return "", err
		}
	default:
		out = b
	}
	if text, ok := indent(out); ok {
		return text, nil
	}
	if !readable(out) {
		return "", errors.New("the data is not JSON")
	}
	return string(out), nil
}

// message follows the indexes from the first level of a file to a nested message.
func message(file protoreflect.FileDescriptor, index []int) (protoreflect.MessageDescriptor, error) {
	list := file.Messages()
	var found protoreflect.MessageDescriptor
	for _, i := range index {
		if i < 0 || i >= list.Len() {
			return nil, fmt.Errorf("it has no message %v", index)
		}
		found = list.Get(i)
		list = found.Messages()
	}
	if found == nil {
		return nil, errors.New("the data names no message")
	}
	return found, nil
}

// schema returns a schema, which the first caller loads. It waits until ctx ends.
func (r *registry) schema(ctx context.Context, id int) *schema {
	r.mu.Lock()
	s, ok := r.known[id]
	if ok {
		select {
		case <-s.loaded:
			ok = s.err == nil || time.Since(s.at) < retryAfter
		default:
		}
	}
	if !ok {
		if len(r.known) >= maxSchemas {
			clear(r.known)
		}
		s = &schema{loaded: make(chan struct{})}
		r.known[id] = s
		go r.load(context.WithoutCancel(ctx), id, s)
	}
	r.mu.Unlock()
	select {
	case <-s.loaded:
		return s
	case <-ctx.Done():
		return &schema{err: errors.New("the schema registry has not answered yet")}
	}
}

// load sets the fields of s. Others may wait for it, so it does not end with its caller.
func (r *registry) load(parent context.Context, id int, s *schema) {
	ctx, cancel := context.WithTimeout(parent, loadTimeout)
	defer cancel()
	defer close(s.loaded)
	s.at = time.Now()
	found, err := r.cl.SchemaByID(ctx, id)
	if err == nil {
		err = r.compile(ctx, found, s)
	}
	s.err = err
}

func (r *registry) compile(ctx context.Context, found sr.Schema, s *schema) error {
	refs := references{cl: r.cl, text: map[string]string{}}
	if err := refs.load(ctx, found.References); err != nil {
		return err
	}
	switch found.Type {
	case sr.TypeAvro:
		s.kind = Avro
		var cache avro.SchemaCache
		for _, name := range refs.order {
			if _, err := cache.Parse(refs.text[name], avro.WithLaxNames(nil)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		var err error
		s.avro, err = cache.Parse(found.Schema, avro.WithLaxNames(nil))
		return err
	case sr.TypeProtobuf:
		s.kind = Protobuf
		const main = "the schema.proto"
		refs.text[main] = found.Schema
		compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
			Accessor: func(path string) (io.ReadCloser, error) {
				text, ok := refs.text[path]
				if !ok {
					return nil, fmt.Errorf("the registry has no reference for %s", path)
				}
				return io.NopCloser(strings.NewReader(text)), nil
			},
		})}
		files, err := compiler.Compile(ctx, main)
		if err != nil {
			return err
		}
		s.file = files[0]
		return nil
	case sr.TypeJSON:
		s.kind = JSONSchema
		return nil
	}
	return fmt.Errorf("type %v is not known", found.Type)
}

// references are the schemas that a schema refers to, by the names that it uses. Each comes
// after those that it refers to itself.
type references struct {
	cl    *sr.Client
	text  map[string]string
	order []string
}

func (r *references) load(ctx context.Context, refs []sr.SchemaReference) error {
	for _, ref := range refs {
		if _, ok := r.text[ref.Name]; ok {
			continue
		}
		if len(r.text) >= maxReferences {
			return fmt.Errorf("more than %d references", maxReferences)
		}
		found, err := r.cl.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil {
			return fmt.Errorf("reference %s: %w", ref.Name, err)
		}
		r.text[ref.Name] = found.Schema.Schema
		if err := r.load(ctx, found.References); err != nil {
			return err
		}
		r.order = append(r.order, ref.Name)
	}
	return nil
}
